#!/usr/bin/env bash
# A secure cluster's snapshot of cluster version 3 opens whole: its authority, members, tokens, channel and schedule.
[ -n "${OWN_NETWORK:-}" ] || OWN_NETWORK=1 exec unshare --net "$0" "$@"  # its channel names a port
ip link set lo up
. "$(dirname "$0")/../lib/agent.sh"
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
end_test
