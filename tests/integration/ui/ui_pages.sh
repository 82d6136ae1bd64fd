#!/usr/bin/env bash
# (long) Every page of the web UI, light and dark, on a desktop and a phone: axe-core, and screenshots in build/screenshots.
. "$(dirname "$0")/../lib/agent.sh"
. "$(dirname "$0")/../lib/observed.sh"
. "$(dirname "$0")/../lib/health.sh"

start_observed_cluster
RECEIVER=$receiver node /src/agent/ui/tests/pages.js "$@" || bad "the pages"
end_test
