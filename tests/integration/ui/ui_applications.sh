#!/usr/bin/env bash
# (long) An application's life in the web UI: its secrets, edits, scaling and runs, and two people who edit it at once.
# $1 selects the browser scripts.
images='busybox nginx'
. "$(dirname "$0")/../lib/applications.sh"
mkdir -p /src/build/screenshots

for name in ${1:-secrets projects job_pages job_editors}; do
  node "/src/agent/ui/tests/applications/$name.js" || bad "$name"
done
end_test
