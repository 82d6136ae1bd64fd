#!/usr/bin/env bash
# An edge node's quiet is not taken for death, its absence is noticed, it returns at once, and a wrong clock is named.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
server_settings=$short_heartbeats
form_cluster s1
must steppe node eligibility -disable "$(node_id s1)"
client_settings=$'edge = true\nedge_ping_interval = "1h"' join_hosts c1

echo 'client { edge_ping_interval = "0s" }' >never.hcl
expect_text "an interval of zero is refused" 'edge_ping_interval: expected' steppe config validate never.hcl

sent_by_c1() { on c1 ss -Htin state established dport = 4647 | grep -o ' segs_out:[0-9]*'; }
is_silent_for() { local before; before=$(sent_by_c1) && sleep "$1" && [ "$before" = "$(sent_by_c1)" ]; }
stop_agent_on s1
start_agent_on s1
await sent_by_c1
await is_silent_for 12
ok "it sends nothing for longer than another node's heartbeat may take"
expect_text "a new leader has not missed it" '^0$' query "node/$(node_id c1)" '[.Events[] | select(.Message | test("missed"))] | length'
submit app docker "$(container 'sleep 1000')"
await runs_on app c1
ok "it gets work while it is quiet"

expect_text "its traffic is in the API" '^true$' link_of c1 '.BytesSent > 0 and .InterfaceBytesReceived > .BytesReceived'
expect_text "and a metric" '^steppe_client_link_sent_bytes.* [1-9]' \
  on c1 curl -sk -H "X-Nomad-Token: $NOMAD_TOKEN" 'https://127.0.0.1:4646/v1/metrics?format=prometheus'
expect_text "its clock is right" '^false$' link_of c1 .ClockWrong

stop_agent_on c1
sed -i 's/"1h"/"2s"/' c1/config/site.hcl
start_agent_on c1
until_text "the interval can be changed" '^2s$' query "node/$(node_id c1)" '.Attributes["steppe.edge.ping_interval"]'
await runs_on app c1
first=$(live app ID)
: >c1/agent.log
cut_link c1
await node_is c1 disconnected
await grep -q 'the connection to the server ended' c1/agent.log
[ "$(uname -m)" != x86_64 ] || must python3 /src/tests/integration/programs/step_clock.py 600 "$(agent_on c1)"
restore_link c1
await node_is c1 ready
until_text "it returns with its allocation" "^$first$" live app ID

if [ "$(uname -m)" = x86_64 ]; then
  expect_text "a wrong clock is in the log" "clock differs from the server's" cat c1/agent.log
  expect_text "and in the API" '^true$' link_of c1 .ClockWrong
fi
end_test
