#!/usr/bin/env bash
# (long) The rebuild from S3 of backups_rebuild.sh, with PostgreSQL and SQLite on XFS.
# shellcheck disable=SC2034 # lib/site.sh reads it
disk_type=xfs
. "$(dirname "$0")/backups_rebuild.sh"
