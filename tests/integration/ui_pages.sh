#!/usr/bin/env bash
# (long) Every page of the web UI, light and dark, on a desktop and a phone: axe-core, and screenshots in build/screenshots.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/observed_lib.sh"
. "$(dirname "$0")/health_lib.sh"

start_observed_cluster
RECEIVER=$receiver node /src/agent/ui/tests/pages.js "$@" || bad "the pages"
