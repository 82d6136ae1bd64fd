#!/usr/bin/env bash
# Stored snapshots are restored whole: one with a profile, members and an absent edge node's queued meta, one with the
# versions and verdicts of devices, and one with a team's grant and a task's identity.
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

fixture=/src/tests/data/fleet-cluster-5
add_host s3
must cluster_on s3 restore -recovery-key $fixture/recovery-key -old-cluster-is-gone $fixture/snapshot
eval "$(as_root s3 context env)"
talk_to s3
expect_text "a device's failure is kept" 'c1 .* 0 +0 +left-behind +Version 1 failed' steppe job devices app
expect_text "so is a hold" '^-node c2 +held +0' steppe job devices app
expect_text "and a stopped version" '^1 +Failed due to unhealthy allocations on c1' steppe job devices app
expect_text "and a stop that waits for its lock" 'c2 .* locked .*mixing' steppe job devices locked
expect_text "the public addresses are kept" :4646 steppe cluster address list
expect_text "so are the settings of the catalogue" "Own Names First = true" steppe service settings

fixture=/src/tests/data/identities-cluster-6
add_host c1
must cluster_on c1 restore -recovery-key $fixture/recovery-key -old-cluster-is-gone $fixture/snapshot
eval "$(as_root c1 context env)"
talk_to c1
NOMAD_TOKEN=$(cat $fixture/token) expect_text "a task's identity still reads what its team granted" '^stored$' \
  query var/site/db .Items.password
end_test
