#!/usr/bin/env bash
# release_jobs.sh for a cluster that comes straight from the last release before 0.2.0.
export from_release=bc8899df
exec "$(dirname "$0")/release_jobs.sh"
