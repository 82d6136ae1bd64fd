#!/usr/bin/env bash
# Joining: a server logs an address that does not answer. A strict cluster takes only nodes that were introduced, by a
# token or by the servers' own key, and one that was purged stays out.
. "$(dirname "$0")/../lib/site_plain.sh"
servers=(s1 s2 s3)
server_settings='client_introduction { enforcement = "strict" }' add_plain_hosts s1 s2 s3

unreached() { grep "WARN.*a server to join is not reached.*${address[$1]}:" s1/agent.log; }
start_agent_on s1
until_text "an address that does not answer is logged with the reason" 'refused' unreached s3
start_agent_on s2
until_text "the second server is seen" '2 of 3 servers' cat s1/agent.log
start_agent_on s3
until_text "the cluster has its keys" 'active' ask s2 steppe operator root keyring list
expect_text "the address was logged once" '^1$' grep -c . <(unreached s3)

talk_to s1
add_plain_hosts c1 c2
configure c2 "server { encrypt = \"$cluster_key\" }"
start_agent_on c1
until_text "a node without a token is told what it needs" 'node intro create' cat c1/agent.log
start_agent_on c2
until_text "one whose agent has the servers' key needs none" ' c2 .*ready' ask s1 steppe node status
lacks "the other one is not in" '^c1$' query nodes '.[].Name'
stop_agent_on c1
token=$(ask s3 steppe node intro create -node-name c1 -t '{{.JWT}}')
NOMAD_CLIENT_INTRO_TOKEN=$token start_agent_on c1
until_text "with a token it is" ' c1 .*ready' ask s2 steppe node status
stop_agent_on c1
start_agent_on c1
until_text "from then on it needs none" 'ready' ask c1 steppe node status
node=$(node_id c1)
expect "it is purged" steppe operator api -X PUT "/v1/node/$node/purge"
until_text "and is out" 'the connection to the server ended' cat c1/agent.log
sleep 3
lacks "and stays out" '^c1$' query nodes '.[].Name'
end_test
