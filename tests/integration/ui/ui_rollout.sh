#!/usr/bin/env bash
# (long) (host) A rollout on the machines of tools/run, planned, started and followed in the browser. $1: how many machines.
set -euo pipefail
. "$(dirname "$0")/../lib/verdict.sh"
cd "$(dirname "$0")/../../.."
export STEPPE_HTTP_PORT=$((21000 + RANDOM % 8000)) STEPPE_RUN_STATE=build/test/run-$$
on_exit 'tools/run --stop >/dev/null 2>&1; rm -rf "$STEPPE_RUN_STATE"'
sdk() { tools/sdk/sdk run env STEPPE_ADDR="http://127.0.0.1:$STEPPE_HTTP_PORT" "$@"; }
bin=/src/build/release/bin next=$STEPPE_RUN_STATE/next

tools/run --nodes "${1:-3}"
mkdir "$next"
sdk $bin/steppe-image build image/steppe.hcl -var bin=$bin -var version=99.0.0 -sign "$STEPPE_RUN_STATE/keys/image" -o "$next"
sdk $bin/steppe image publish "$next/steppe-99.0.0-amd64.efi"
# A single machine has nowhere to drain its jobs to.
if [ "${1:-3}" = 1 ]; then sdk $bin/steppe job stop -yes hello script; fi
sdk node agent/ui/tests/rollout.js 99.0.0
end_test
