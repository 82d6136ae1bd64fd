#!/usr/bin/env bash
# A stored snapshot with a profile, members and an absent edge node's queued meta is restored whole.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/host_life.sh
fixture=/src/tests/data/fleet-cluster-4

add_host s2
must cluster_on s2 restore -recovery-key $fixture/recovery-key -old-cluster-is-gone $fixture/snapshot
eval "$(as_root s2 context env)"
talk_to s2

expect_text "the profile's sealed text opens" '"vm.swappiness" = 17' steppe machine profile get web
expect_text "the members are there" '^c1 +client' steppe cluster member list
expect_text "the edge node is still awaited" 'c1 .*offline since' steppe node status
expect_text "with its queued meta" 'interval += 10' steppe node meta read -node-id "$(node_id c1)"
end_test
