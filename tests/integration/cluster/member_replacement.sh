#!/usr/bin/env bash
# (long) Machines that join by a token in their configuration are restarted without state, replaced, and take over as server.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/members.sh
server_settings=$short_heartbeats
form_cluster s1 c1
members() { query cluster/members 'map(.Name) | sort | join(" ")'; }

# machine HOST NAME TOKEN [SETTINGS]
machine() {
  add_host "$1"
  printf 'name = "%s"\ndata_dir = "/var/lib/steppe"\nclient { enabled = true }\ncluster {\nenabled = true\njoin_token = "%s"\n}\n%s\n' \
    "$2" "$3" "${4:-}" >"$1/config/machine.hcl"
  start_agent_on "$1"
}
lose_state() {
  stop_agent_on "$1" KILL
  on "$1" rm -rf /var/lib/steppe/{enrollment.json,client,server}
  start_agent_on "$1"
}
is_new_member() { local id; id=$(member "$1" .ID); [ -n "$id" ] && [[ $id != *"$2"* ]] && answers "$1"; }

token=$(steppe cluster token create -ttl never)
machine c2 diskless "$token"
await node_is diskless ready
must steppe node eligibility -disable "$(node_id diskless)"
before=$(member diskless .ID)
lose_state c2
await is_new_member diskless "$before"
expect_text "a machine that restarts at once without state is one member" '^c1 diskless s1$' members
expect_text "and still ineligible" '^ineligible$' query "node/$(node_id diskless)" .SchedulingEligibility

node=$(node_id c1)
before=$(member c1 .ID)
must steppe node replace "$node"
power_off c1
machine c3 c1 "$token"
await is_new_member c1 "$before"
expect_text "an approved replacement becomes the node" "^$node$" node_id c1
power_on c1
until_text "and the old disk is refused" 'servers refuse this agent' cat c1/agent.log

machine s2 s2 "$(join_token server)" $'server {\nenabled = true\nas_needed = true\n}'
until_text "a second automatic server has no vote" 'only s1 votes' conditions
await node_is s2 ready
before=$(member s2 .ID)
lose_state s2
await is_new_member s2 "$before"
until_text "it keeps its name when its disk is erased" '^c1 diskless s1 s2$' members
until_text "and has one seat" '^2$' query operator/raft/configuration '.Servers | length'

await steppe cluster member remove s1
talk_to s2
until_text "it takes over when the first is removed" '^s2$' voters
until_text "which stays out" 'Agent s1 is refused' conditions
expect "while the clients follow" await answers c1
end_test
