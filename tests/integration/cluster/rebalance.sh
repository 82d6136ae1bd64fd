#!/usr/bin/env bash
# (long) After nodes have joined and after one has returned, a rebalance spreads a service, and no probe fails.
. /src/tests/integration/lib/site.sh
. /src/tests/integration/lib/probed_service.sh
# shellcheck disable=SC2034 # lib/site.sh reads it
server_settings=$'min_heartbeat_ttl = "2s"\nheartbeat_grace = "8s"'

form_cluster s1
run_probed_service 3 'image = "busybox:1"'
until_text "the service is deployed" successful query job/web/deployment .Status
expect_text "there is no rebalance yet" 'No rebalance has run' steppe cluster rebalance -status
expect_text "and none to cancel" 'no rebalance is under way' steppe cluster rebalance -cancel

join_hosts c1 c2
until_text "the plan uses a new node" '^web.g\[.\] +default +s1 +c2 +spread' steppe cluster rebalance -dry-run
expect_text "and has moved nothing" '^s1 s1 s1$' probed_nodes

start_probes
expect_text "a rebalance completes" 'Rebalance complete: 2 done' steppe cluster rebalance
stop_probes 2
expect_text "three instances are on three nodes" '^c1 c2 s1$' probed_nodes
expect_text "a second run moves nothing" '^Nothing to move$' steppe cluster rebalance

power_off c2
await node_is c2 down
until_text "a lost instance is replaced" '^c1 (c1|s1) s1$' probed_nodes
power_on c2
until_text "its node returns empty" ' c2 +spread' steppe cluster rebalance -dry-run

start_probes
expect "a rebalance completes" steppe cluster rebalance
stop_probes 2
expect_text "three instances are on three nodes again" '^c1 c2 s1$' probed_nodes
end_test
