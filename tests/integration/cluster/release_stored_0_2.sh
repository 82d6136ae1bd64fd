#!/usr/bin/env bash
# (long) release_stored.sh for a cluster that comes straight from release 0.2.0.
export from_release=d5656ca0
exec "$(dirname "$0")/release_stored.sh"
