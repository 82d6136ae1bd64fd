#!/usr/bin/env bash
# (long) Every page of the web UI, light and dark, on a desktop and a phone: axe-core, and screenshots in build/screenshots.
. "$(dirname "$0")/../lib/observed.sh"
. /src/tests/integration/lib/health.sh

start_observed_cluster
STEPPE_ADDR=$NOMAD_ADDR RECEIVER=$receiver node /src/agent/ui/tests/pages.js "$@" || bad "the pages"
end_test
