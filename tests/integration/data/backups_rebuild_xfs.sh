#!/usr/bin/env bash
# (long) The rebuild from S3 of backups_rebuild.sh, with PostgreSQL and SQLite on XFS.
exec env disk_type=xfs "$(dirname "$0")/backups_rebuild.sh"
