#!/usr/bin/env bash
# What a server tells its operator: an address to join that does not answer, and settings that have no effect.
# shellcheck source=tests/integration/lib/agent.sh
. /src/tests/integration/lib/agent.sh
# shellcheck source=tests/integration/lib/cluster.sh
. /src/tests/integration/lib/cluster.sh
export STEPPE_ADDR=http://$net.1:4646
unreached() { grep "WARN.*a server to join is not reached.*$net.$1:" "$work/server1.log"; }

for n in 1 2 3; do server_config "$n"; done
start server1
until_text "an address that does not answer is logged with the reason" 'refused' unreached 3
start server2
until_text "the second server is seen" '2 of 3 servers' cat "$work/server1.log"
start server3
until_text "a leader" "$net" steppe operator api /v1/status/leader
expect_text "the address was logged once" '^1$' grep -c . <(unreached 3)

echo 'node_pool "rigs" { node_identity_ttl = "72h" }' >"$work/pool.hcl"
expect_text "a pool's identity TTL is warned of" 'node_identity_ttl .*no effect' steppe node pool apply "$work/pool.hcl"
curl -sf -o /dev/null -X PUT "$STEPPE_ADDR/v1/operator/scheduler/configuration" -d '{"NodeLimitForFeasibilityChecks": 40}'
for name in NodeIdentityTTL NodeLimitForFeasibilityChecks; do
  until_text "the leader warns of $name" "WARN.*$name is stored and has no effect" cat "$work"/server?.log
done
end_test
