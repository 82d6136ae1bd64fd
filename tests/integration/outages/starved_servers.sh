#!/usr/bin/env bash
# (long) A reading command waits out an election. Servers that run for a moment every few seconds keep a leader, and health names them.
images=none disk_type=folder
. "$(dirname "$0")/../lib/site.sh"
form_cluster s1 s2 s3
until_text "three servers vote" '^3$' query operator/raft/configuration '.Servers | map(select(.Voter)) | length'

term() { grep -h 'raft role' "$work"/s?/agent.log | grep -oP 'term=\K\d+' | sort -n | tail -n 1; }
health_has() { grep -Eq "$1" <<<"$(steppe health 2>&1)"; }
# starve HOST SECONDS: its agent pauses for so long, again and again.
starve() {
  local pid
  pid=$(agent_on "$1")
  while [ -e "$work/starving" ]; do
    kill -STOP "$pid"
    sleep "$2"
    kill -CONT "$pid"
    sleep 0.2
  done
}

for host in s2 s3; do stop_agent_on $host; done
steppe node status >"$work/nodes" 2>&1 &
reader=$!
await grep -q 'Waiting for the servers to elect' "$work/nodes"
for host in s2 s3; do start_agent_on $host; done
if wait $reader; then ok "a reading command waits for a leader"; else bad "a reading command waits for a leader"; fi

touch "$work/starving"
starve s1 3.1 &
starve s2 3.7 &
starve s3 4.3 &
sleep 60
await health_has 'Server s2 runs [0-9.]+ s late'
ok "health names a starved server"

before=$(term)
for number in 1 2 3 4; do expect "write $number succeeds" steppe var put "probe/$number" key=value; done
expect_text "without an election" "^$before\$" term
expect_text "and all nodes are ready" '^ready$' query nodes 'map(.Status) | unique | join(" ")'

rm "$work/starving"
await not health_has 'runs [0-9.]+ s late'
ok "the condition ends"
end_test
