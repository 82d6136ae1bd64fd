#!/usr/bin/env bash
# (long) (host) (online) The three machines of tools/run: services by name, a cut link, a rollout in the browser, and blank disks.
set -uo pipefail
. "$(dirname "$0")/../lib/verdict.sh"
cd "$(dirname "$0")/../../.." || exit 1
export STEPPE_HTTP_PORT=$((21000 + RANDOM % 8000)) STEPPE_RUN_STATE=build/test/cluster-$RANDOM
on_exit 'tools/run --stop >/dev/null 2>&1; [ "$failures" != 0 ] || rm -rf "$STEPPE_RUN_STATE"'
bin=/src/${STEPPE_RUN_TREE:-build/release}/bin
sdk() { tools/sdk/sdk run env STEPPE_ADDR="http://127.0.0.1:$STEPPE_HTTP_PORT" "$@"; }
steppe() { "$STEPPE_RUN_STATE/bin/steppe" "$@"; }

# says NAME PATTERN COMMAND...: it exits with $status or 0 and its output matches, within $patience seconds, or the test ends.
says() {
  local end=$((SECONDS + ${patience:-0})) output
  until output=$("${@:3}" 2>&1); [ $? = "${status:-0}" ] && grep -aEq -- "$2" <<<"$output"; do
    [ $SECONDS -lt $end ] || { bad "$1"; echo "$output"; exit 1; }
    sleep 3
  done
  ok "$1"
}
soon() { patience=300 says "$@"; }
refused() { status=1 says "$@"; }
on_third() { curl -s -m 30 "http://127.0.0.1:$((STEPPE_HTTP_PORT + 14))/$1" "${@:2}"; }
process_log() { steppe alloc logs "$(steppe job allocs caller | awk '$3 == "process" {print $1; exit}')"; }

says "three machines form a cluster" '^== whole after' tools/run
says "all are members" 'node-3 +server' steppe cluster member list
says "the guestbook takes an entry" 'Entries: 1' on_third guestbook/ -L -d entry=precious
says "a variable is written" 'kept' steppe var put kept word=precious
says "a container answers on the port of the third" '^hello from a container on node-3$' on_third ''

refused "an unknown machine is refused" 'there is no machine "node-7"' tools/run --replace node-7
says "all three are replaced" '^== node-3 is replaced' tools/run --replace node-1 node-2 node-3
says "their former nodes are purged" '^3$' steppe node status -t '{{len .}}'
says "the variable is still there" '^precious' steppe var get -item word kept
soon "and the guestbook's entry" precious on_third guestbook/
says "and the job" '^Status += running' steppe job status hello

soon "the job on port 8080 makes room" '[0-9a-f]{8}-' steppe job stop -detach web
soon "a job is accepted" 'Evaluation ID' steppe job run -detach -var "image=10.0.2.2:$((STEPPE_HTTP_PORT + 11))/library/busybox:1" tests/vm/caller.nomad.hcl
soon "a container on node-3 reaches a service on node-1 by name" '^hello from node-1$' on_third cgi-bin/call
soon "an exec task resolves it" 'PING callee.service.consul \(' process_log
address=$(on_third cgi-bin/resolve | awk '/^Address/ {last = $2} END {print last}')
soon "the address is node-1's" "^caller +$address:8090" steppe service info callee
says "node-3 is cut off" '^== whole again' tools/run --cut node-3
soon "the servers have given it up" 'node-3 .* down' steppe node status
soon "its container still resolves the name" "^Address: $address\$" on_third cgi-bin/resolve
says "the plug is back" '^== whole' tools/run --heal
soon "the job is stopped" '[0-9a-f]{8}-' steppe job stop -detach caller

next=$STEPPE_RUN_STATE/next
says "the next image is built" . sdk "$bin/steppe-image" build image/steppe.hcl -var "bin=$bin" -var compression=fast -var version=99.0.0 -sign "$STEPPE_RUN_STATE/keys/image" -o "$next"
says "and published" 'of 3 servers' steppe image publish "$next/steppe-99.0.0-amd64.efi"
says "its rollout is planned, started and followed in the browser" 'followed to its end' sdk NOMAD_TOKEN="$(cat "$STEPPE_RUN_STATE/admin.token")" timeout 1500 node agent/ui/tests/rollout.js 99.0.0

says "one machine loses its power" '^== whole again' tools/run --kill node-3
refused "no second disk is erased then" 'no majority: its disk is not erased' tools/run --replace node-2
end_test
