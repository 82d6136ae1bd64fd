#!/usr/bin/env bash
# PostgreSQL and SQLite are copied under writers on ext4, and are whole after their node is destroyed. (long)
exec env disk_type=ext4 "$(dirname "$0")/standby_xfs.sh"
