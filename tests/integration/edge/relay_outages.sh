#!/usr/bin/env bash
# (long) Behind NAT and 50 ms away, a relayed route costs no heartbeat and no idle traffic, and outlasts each outage.
. "$(dirname "$0")/../lib/relayed_site.sh"
server_settings=$short_heartbeats
form_cluster s1 s2 s3 c1
round_trip_ms=50
join_behind_nat c2
client_settings=$'edge = true\nedge_ping_interval = "1h"' join_behind_nat c3 192.168.8.3
start_ingress c1
run_site rig c2
run_site pump c3
for name in rig pump; do
  until_text "$name is relayed, to an ingress on a client" '^served relayed$' state_of $name.internal
done
for name in rig pump; do
  expect "a streamed answer arrives unbuffered" "$streaming_site" stream "$front" $name.internal
  expect "a WebSocket too" "$streaming_site" socket "$front" $name.internal
done

missed() { query "node/$(node_id "$1")" '[.Events[] | select(.Message | test("missed"))] | length'; }
losses() { grep -c 'the connection to the server ended' "$1/agent.log"; }
narrow_uplink c2 4
before="$(missed c1) $(missed c2) $(losses c1) $(losses c2)"
curl -sk -m 120 --resolve "rig.internal:443:$front" -o /dev/null -w '%{size_download}' https://rig.internal/bytes/1000000000 >fetched &
download=$!
sleep 20
expect_text "another request passes the download" '^c2 200' ask rig.internal
wait $download
expect "the download has filled the link for two minutes" test "$(cat fetched)" -gt $((120 * 4000000 / 8 / 2))
expect "and no heartbeat was missed" test "$before" = "$(missed c1) $(missed c2) $(losses c1) $(losses c2)"

has_no_relay() { [ "$(connections_of c3)" = 1 ]; }
for _ in $(seq 300); do has_no_relay || sleep 1; done
expect "an unused relay is closed" has_no_relay
sent_by_c3() { on c3 ss -Htin state established dport = 4647 | grep -o ' segs_out:[0-9]*'; }
sleep 10
quiet=$(sent_by_c3)
sleep 45
expect "and an idle route costs its edge node nothing" test "$quiet" = "$(sent_by_c3)"
expect_text "it is still served" '^served relayed$' state_of pump.internal
expect_text "and answers the first visitor" '^c3 200' ask pump.internal

both_answer() {
  until_text "$1" '^c2 200' ask rig.internal
  until_text "and the edge node's" '^c3 200' ask pump.internal
}
forget_connections c2
forget_connections c3
both_answer "the route is back after the NAT has forgotten its connections"

# The first stays away until its allocation is lost.
must on c2 ip -4 addr flush dev eth0
await node_is c2 down
behind_nat c2 192.168.8.12
behind_nat c3 192.168.8.13
both_answer "and after its node has got another address"

server_of() { on "$1" ss -Htn state established dport = 4647 | grep -oE '10\.96\.0\.[1-3]:' | head -n 1 | sed 's/.*\.\(.\):/s\1/'; }
for host in c2 c1; do
  dead=$(server_of $host)
  talk_to "$([ "$dead" = s1 ] && echo s2 || echo s1)"
  power_off "$dead"
  both_answer "and after the death of $host's server"
  power_on "$dead"
  await node_is "$dead" ready
done

stop_agent_on c1 KILL
start_agent_on c1
both_answer "and after the ingress's agent has crashed"

unplug_from_nat c3
power_off c3
boot_host c3
behind_nat c3 192.168.8.13
start_agent_on c3
both_answer "and after a power cut of the edge node"
until_text "status says so again" '^served relayed$' state_of pump.internal
end_test
