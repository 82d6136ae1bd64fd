#!/usr/bin/env bash
# (long) (host) The three machines of tools/run get blank disks one after the other; the job and a variable are still there.
set -uo pipefail
. "$(dirname "$0")/../lib/verdict.sh"
cd "$(dirname "$0")/../../.." || exit 1
export STEPPE_HTTP_PORT=$((21000 + RANDOM % 8000)) STEPPE_RUN_STATE=build/test/replace-$$
on_exit 'tools/run --stop >/dev/null 2>&1; [ "$failures" != 0 ] || rm -rf "$STEPPE_RUN_STATE"'
steppe() { tools/sdk/sdk run env STEPPE_ADDR="http://127.0.0.1:$STEPPE_HTTP_PORT" "${STEPPE_RUN_TREE:-build/release}/bin/steppe" "$@"; }
# says NAME PATTERN COMMAND...: its output matches, or the test ends.
says() {
  if "${@:3}" 2>&1 | tee >(cat >&2) | grep -aE -- "$2" >/dev/null; then printf 'ok      %s\n' "$1"; return; fi
  printf 'FAILED  %s\n' "$1"
  failures=1
  exit 1
}
# refused NAME PATTERN COMMAND...: it exits with status 1 and its output matches, or the test ends.
refused() {
  local output status
  output=$("${@:3}" 2>&1); status=$?
  printf '%s\n' "$output" >&2
  if [ "$status" = 1 ] && grep -aEq -- "$2" <<<"$output"; then printf 'ok      %s\n' "$1"; return; fi
  printf 'FAILED  %s (status %s)\n' "$1" "$status"
  failures=1
  exit 1
}

says "three machines form a cluster" '^== whole after' tools/run
says "a variable is written" 'kept' steppe var put kept word=precious
says "a container answers on the port of the third" '^hello from a container on node-3$' curl -s -m 30 "http://127.0.0.1:$((STEPPE_HTTP_PORT + 14))/"
refused "an unknown machine is refused" 'there is no machine "node-7"' tools/run --replace node-7
says "all three are replaced" '^== node-3 is replaced' tools/run --replace node-1 node-2 node-3
says "the variable is still there" '^precious' steppe var get -item word kept
says "and the job" '^Status += running' steppe job status hello
says "one machine loses its power" '^== whole again' tools/run --kill node-3
refused "no second disk is erased then" 'no majority: its disk is not erased' tools/run --replace node-2
end_test
