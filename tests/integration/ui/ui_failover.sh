#!/usr/bin/env bash
# (long) Frequent handovers are no fault, and put off no first standby copy. A browser alone then recovers from a dead server.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
use_cgroups
server_settings=$short_heartbeats
form_cluster s1 s2 s3

hand_over() { await steppe operator raft transfer-leadership -peer-address "${address[$1]}:4647"; }
has_copy() { [ "$(query job/notes/standby 'any(.Standbys[]; .NodeName != "")')" = true ]; }

hand_over s3
for host in s1 s2; do close_node $host; done
keeper notes "$(named_volume notes)" "$(meta standby=15s standby_pause=30s)"
await runs_on notes s3
open_node s2

# No term lasts as long as the wait for the first copy.
for round in {1..15}; do
  for host in s2 s1; do
    hand_over $host
    sleep 3
  done
  if [ "$round" -ge 3 ] && has_copy; then break; fi
done
expect "the first copy is made between elections" has_copy
expect_text "handovers are no instability" '^false$' query conditions 'tostring | contains("leader-unstable")'

power_off s3
expect "the Health page fails over, and removes the server" env STEPPE_ADDR="$NOMAD_ADDR" \
  NODE_EXTRA_CA_CERTS="$NOMAD_CACERT" node /src/agent/ui/tests/failover.js notes s3
await runs_on notes s2
until_text "the job runs on its copy" '^start start$' rows_of notes
until_text "and the server is no member" '^false$' query operator/raft/configuration 'any(.Servers[]; .Node | startswith("s3"))'
end_test
