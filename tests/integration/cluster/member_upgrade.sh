#!/usr/bin/env bash
# (long) A secure cluster whose members chose their own names and pools is upgraded host by host, and no task restarts.
# STEPPE_BEFORE_GRANTS names the program of such a release, such as commit b1ea2638.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/members.sh
[ -x "${STEPPE_BEFORE_GRANTS:-}" ] || skip_test "STEPPE_BEFORE_GRANTS names no program"
for host in s1 s2 s3 c1 c2 c4; do program[$host]=$STEPPE_BEFORE_GRANTS; done
form_cluster s1 s2 s3 c1
client_settings='node_pool = "edge"' agent_settings='http_api_host_names = ["shop.example"]' join_hosts c2
until_text "three old servers vote" '^s1 s2 s3$' voters
keeper db "$(named_volume data)" "$(pinned_to c1)"
await runs_on db c1

# A rotation makes every agent ask the leader for a certificate.
rotate() {
  await steppe cluster ca rotate
  until_text "all agents renew $1" 'only the newest' steppe cluster ca retire
  until_text "twice" '^1$' query cluster/members 'map(.Generation) | unique | length'
  until_text "and the task runs on" '^start$' rows_of db
}
upgrade() {
  stop_agent_on "$1"
  program[$1]=
  start_agent_on "$1"
  await answers "$1"
}
lead() { await steppe operator raft transfer-leadership -peer-address "${address[$1]}:4647"; }

expect_text "old servers make no token that only seems limited" 'too old' steppe cluster token create -uses 1
join_hosts c3
upgrade c1
upgrade s2
lead s1
rotate "under an old leader"

lead s2
rotate "under a new leader"
join_hosts c4
lead s3
rotate "under an old leader again"

stop_agent_on c1
program[c1]=$STEPPE_BEFORE_GRANTS
start_agent_on c1
until_text "a host can go back to the old release" '^start$' rows_of db

upgrade s1
upgrade s3
rotate "under new servers"
expect_text "an old client keeps its pool" '^edge$' member c2 .NodePool
expect_text "and its public name" shop.example certificate_of c2
expect_text "it cannot be promoted yet" 'too old' steppe cluster member promote c2
expect "another is removed" steppe cluster member remove c4
until_text "and is told so" 'purged or removed' cat c4/agent.log

upgrade c2
await steppe cluster member promote c2
until_text "an upgraded client is promoted" '^c2 s1 s2 s3$' voters
expect "and an upgraded server demoted" steppe cluster member demote s3
until_text "each host is one member" '^c1 c2 c3 s1 s2 s3$' query cluster/members 'map(.Name) | sort | join(" ")'
until_text "the task was never restarted" '^start$' rows_of db
end_test
