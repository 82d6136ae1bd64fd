#!/usr/bin/env bash
# (long) release_stored.sh for a cluster that comes straight from the last release before 0.2.0.
export from_release=bc8899df
exec "$(dirname "$0")/release_stored.sh"
