#!/usr/bin/env bash
# (long) backups_secret.sh with restic 0.14.
exec env oldest_restic=yes "$(dirname "$0")/backups_secret.sh"
