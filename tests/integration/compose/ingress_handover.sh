#!/usr/bin/env bash
# A drain hands the ingress over with its certificate and its floating address, and so does a shutdown, back to the first node.
[ $$ = 1 ] || /src/tools/stand_ins/debian.py /tmp/acme caddy pebble || exit 1
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/floating_ingress.sh
use_cgroups
form_cluster s1 c1
must ip addr add fd00:96::fe/64 dev lan nodad
must on s1 sh -c 'ip addr add 10.96.0.50/32 dev eth0; ip addr add fd00:96::1/64 dev eth0 nodad'
close_node c1
start_floating_ingress s1
open_node c1
run_pages 0s
until_text "the site answers, and its certificate is copied unasked" '^settled$' site_state

expect_text "the ingress answers on its node's second address" welcome visit $site_name --connect-to ::10.96.0.50:
expect_text "and by IPv6" welcome visit $site_name --connect-to '::[fd00:96::1]:'
expect_text "the node still takes router advertisements" '^2$' on s1 cat /proc/sys/net/ipv6/conf/eth0/accept_ra
expect_text "without the only server it could not move" "nothing would answer at https://$site_name" not steppe health -without s1

expect "its node is drained" steppe node drain -enable -yes "$(node_id s1)"
expect_text "the successor was healthy before the first was stopped" '^true$' query 'job/ingress/allocations?namespace=steppe' \
  '(max_by(.CreateIndex).DeploymentStatus | select(.Healthy).Timestamp[:19]) <= min_by(.CreateIndex).TaskStates.caddy.FinishedAt[:19]'
open_node s1
until_text "the former home gets the next copy" '^s1$' copy_node
steppe health -without c1 >predicted
expect "health predicts a failover" grep -q 'an automatic failover to node s1' predicted
lacks "and no silent name" 'answer at' cat predicted

# The agent ends its tasks on this signal as it does for its host's shutdown.
stop_agent_on c1 USR2
until_text "a shutdown moves the home back" '^s1$' query 'job/ingress/homes?namespace=steppe' '.Homes[0].Copies[0].NodeName'
until_text "where the address answers, with the same certificate" '^HTTP.* 200' visit $site_name -I
expect_text "which was ordered once" '^1$' certificates_issued
lacks "no copy is left for a person to choose" data-split conditions_of ingress
end_test
