#!/usr/bin/env bash
# (host) The shards of tools/test cover all that --long adds, and no script or guest is in two of them.
. "$(dirname "$0")/../lib/agent.sh"
cd "$(dirname "$0")/../../.." || exit 1

plan() { tools/test --plan "$@"; }
mapfile -t shards < <(awk '/^[a-z]/ {print "--shard"; print $1}' tools/shards)
plan "${shards[@]}" | sort >"$work/sharded"
plan | sort - "$work/sharded" >"$work/covered"
plan --long | sort >"$work/long"

expect "the plan of --long has its scripts" grep /compose_failover.sh "$work/long"
expect "and its guests" grep -x watchdog "$work/long"
lacks "each is in a shard or in the quick suite" . comm -23 "$work/long" "$work/covered"
grep -vxE 'sdk|agent|programs|release|arm64' "$work/sharded" >"$work/members"
lacks "only builds are in two shards" . uniq -d "$work/members"
expect_text "arm64 is there as the build of three shards, and once as a guest" '^4$' grep -cx arm64 "$work/sharded"
lacks "what only repeats is left to --soak" 'power_cuts_soak|^(unit|fuzz)-long' cat "$work/sharded"
refused "a wrong name gets the list" 'no shard "nothing".* story ' tools/test --shard nothing
end_test
