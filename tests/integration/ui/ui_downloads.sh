#!/usr/bin/env bash
# (long) The web UI shows how far a download has come: agent/ui/tests/downloads.js.
. "$(dirname "$0")/../lib/agent.sh"
. /src/tests/integration/lib/hub.sh
mkdir -p "$hub/acme/stuck/main"
for part in 1 2; do head -c 2M /dev/urandom >"$hub/acme/stuck/main/$part.bin"; done
echo 2.bin >"$hub/acme/stuck/stalls"
start_agent -dev

model_job stuck hf://acme/stuck
expect "the job is accepted" steppe job run -detach "$work/stuck.hcl"
until_text "half of its model arrives" '"download_arrived_bytes": *"2097152"' steppe operator api /v1/job/stuck/allocations
expect "the pages of the job and its allocation show that" node /src/agent/ui/tests/downloads.js
end_test
