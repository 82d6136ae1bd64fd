#!/usr/bin/env bash
# The snapshots in tests/data, of cluster versions 3 to 6, are restored whole.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/host_life.sh

# restore_on HOST FOLDER
restore_on() {
  fixture=/src/tests/data/$2
  add_host "$1"
  must cluster_on "$1" restore -recovery-key "$fixture/recovery-key" -old-cluster-is-gone "$fixture/snapshot"
  eval "$(as_root "$1" context env)"
  talk_to "$1"
}

# The oldest goes into a running agent without ACLs.
export STEPPE_ADDR=http://127.0.0.1:$port
fixture=/src/tests/data/secure-cluster-3
start_agent -server -client -data-dir "$work/data" -bind 127.0.0.1
expect "it is restored" steppe operator snapshot restore $fixture/snapshot
expect "with its recovery key" steppe operator root keyring recover <$fixture/recovery-key
expect_text "the job" 'run +failed' steppe job status fails
expect_text "the authority" 'BEGIN CERTIFICATE' steppe cluster ca show
expect_text "the member" 'fixture +server' steppe cluster member list
expect_text "the token" 'diskless' steppe cluster token list
expect_text "the channel" '^Version += 0.0.7' steppe channel status
expect_text "the schedule" '^Target += /tmp/saved' steppe operator snapshot schedule status
stop_agent
unset STEPPE_ADDR

restore_on s2 fleet-cluster-4
expect_text "the profile's sealed text opens" '"vm.swappiness" = 17' steppe machine profile get web
expect_text "the members are there" '^c1 +client' steppe cluster member list
expect_text "the edge node is still awaited" 'c1 .*offline since' steppe node status
expect_text "with its queued meta" 'interval += 10' steppe node meta read -node-id "$(node_id c1)"

restore_on s3 fleet-cluster-5
expect_text "a device's failure is kept" 'c1 .* 0 +0 +left-behind +Version 1 failed' steppe job devices app
expect_text "so is a hold" '^-node c2 +held +0' steppe job devices app
expect_text "and a stopped version" '^1 +Failed due to unhealthy allocations on c1' steppe job devices app
expect_text "and a stop that waits for its lock" 'c2 .* locked .*mixing' steppe job devices locked
expect_text "the public addresses are kept" :4646 steppe cluster address list

restore_on c1 identities-cluster-6
NOMAD_TOKEN=$(cat $fixture/token) expect_text "a task's identity still reads what its team granted" '^stored$' \
  query var/site/db .Items.password
end_test
