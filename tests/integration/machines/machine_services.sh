#!/usr/bin/env bash
# (long) (host) On the machines of tools/run, a container reaches a service on another machine by name, and resolves it while cut off.
set -uo pipefail
. "$(dirname "$0")/../lib/verdict.sh"
cd "$(dirname "$0")/../../.." || exit 1
# With STEPPE_RUN_STATE and STEPPE_HTTP_PORT set, it uses the machines that run there, and leaves them running.
if [ -z "${STEPPE_RUN_STATE:-}" ]; then
  export STEPPE_HTTP_PORT=$((21000 + RANDOM % 8000)) STEPPE_RUN_STATE=build/test/services-$$
  on_exit 'tools/run --stop >/dev/null 2>&1; [ "$failures" != 0 ] || rm -rf "$STEPPE_RUN_STATE"'
  tools/run || exit 1
fi
steppe() { tools/sdk/sdk run env STEPPE_ADDR="http://127.0.0.1:$STEPPE_HTTP_PORT" build/release/bin/steppe "$@"; }
# says NAME PATTERN COMMAND...: its output matches within five minutes, or the test ends.
says() {
  local end=$((SECONDS + 300)) text
  while [ $SECONDS -lt $end ]; do
    text=$("${@:3}" 2>&1)
    if grep -aEq -- "$2" <<<"$text"; then printf 'ok      %s\n' "$1"; return; fi
    sleep 3
  done
  printf 'FAILED  %s\n%s\n' "$1" "$text"
  failures=1
  exit 1
}
on_third() { curl -s -m 30 "http://127.0.0.1:$((STEPPE_HTTP_PORT + 14))/cgi-bin/$1"; }
process_log() { steppe alloc logs "$(steppe job allocs caller | awk '$3 == "process" {print $1; exit}')"; }

says "the job on port 8080 makes room" '[0-9a-f]{8}-' steppe job stop -detach web
says "a job is accepted" 'Evaluation ID' steppe job run -detach -var "image=10.0.2.2:$((STEPPE_HTTP_PORT + 11))/library/busybox:1" tests/vm/caller.nomad.hcl
says "a container on node-3 reaches a service on node-1 by name" '^hello from node-1$' on_third call
says "an exec task resolves it" 'PING callee.service.consul \(' process_log
address=$(on_third resolve | awk '/^Address/ {last = $2} END {print last}')
says "the address is node-1's" "^caller +$address:8090" steppe service info callee
says "node-3 is cut off" '^== whole again' tools/run --cut node-3
says "the servers have given it up" 'node-3 .* down' steppe node status
says "its container still resolves the name" "^Address: $address\$" on_third resolve
says "the plug is back" '^== whole' tools/run --heal
end_test
