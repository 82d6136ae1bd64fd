#!/usr/bin/env bash
# Answers of the HTTP API whose shape and values programs written for Nomad rely on.
. "$(dirname "$0")/../lib/agent.sh"
start_agent -dev
get() { curl -s "$STEPPE_ADDR/v1/$1" | jq -c "$2"; }
put() { curl -s -X PUT -d "$2" "$STEPPE_ADDR/v1/$1" | jq -c "$3"; }
status() { curl -s -o /dev/null -w '%{http_code}' "$STEPPE_ADDR/v1/$1"; }
node=$(get nodes '.[0].ID' | tr -d '"')

expect_text "without ACLs a caller has the token that says so" '^"acls-disabled"$' get acl/token/self .AccessorID
expect_text "and there is no other" '^400$' status acl/token/some
for list in 'volumes?type=csi' 'volumes?type=host' volumes/claims 'plugins?type=csi'; do
  expect_text "$list is empty" '^\[\]$' get "$list" .
done
expect_text "a watcher of such a list waits" '^200 [1-9]' curl -s -o /dev/null -w '%{http_code} %{time_total}' "$STEPPE_ADDR/v1/volumes?index=1&wait=1s"
expect_text "a feature that is not built is off" '^\[false,""\]$' get "node/$node" '[.GCVolumesOnNodeGC, .IdentitySigningKeyID]'
expect_text "in the scheduler, too" '^0$' get operator/scheduler/configuration .SchedulerConfig.NodeLimitForFeasibilityChecks
expect_text "a root key that is not there is not removed" 'root key not found' curl -s -X DELETE "$STEPPE_ADDR/v1/operator/keyring/key/none"

# Its allocation has no deployment, and is not judged healthy while the test lasts.
job='{"Job": {"ID": "web", "TaskGroups": [{"Name": "g", "Update": {"MaxParallel": 0},
  "Migrate": {"MinHealthyTime": 3000000000000, "HealthyDeadline": 6000000000000}, "Tasks": [
  {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["600"]}, "Resources": {"MemoryMB": 32}}]}]}}'
expect_text "a job is registered" '^"[0-9a-f-]{36}"$' put jobs "$job" .EvalID
until_text "and runs" '^[0-9a-f-]{36}$' running_alloc web
alloc=$(running_alloc web)
expect_text "an allocation's job has a status" '^"running"$' get "allocation/$alloc" .Job.Status
expect_text "its most memory counts tasks that name none" '^32$' get "allocation/$alloc" .Resources.MemoryMaxMB
expect_text "it has no deployment status before a verdict" '^null$' get "allocation/$alloc" .DeploymentStatus
expect_text "nor in a list" '^null$' get allocations '.[0].DeploymentStatus'
expect_text "a signal's answer has an index" '^\["Index"\]$' put "client/allocation/$alloc/signal" '{"Signal": "SIGCONT"}' keys
expect_text "a tag's answer has a query's metadata" '^true$' put job/web/versions/good/tag '{"Version": 0}' 'has("KnownLeader")'
expect_text "a node's evaluation names the servers" '^\[1,"dc1"\]$' put "node/$node/evaluate" '' '[.NumNodes, .Servers[0].Datacenter]'
expect_text "a change of eligibility says nothing of heartbeats" '^\["EvalCreateIndex","EvalIDs","Index","NodeModifyIndex"\]$' \
  put "node/$node/eligibility" '{"Eligibility": "ineligible"}' keys
expect_text "no nodes are an empty object" '^\{\}$' put job/other/plan "${job/web/other}" .FailedTGAllocs.g.NodesAvailable
expect "the job stops" steppe job stop -purge -detach web

# Nomad's settings that have no effect here are accepted with a warning.
echo 'node_pool "rigs" { node_identity_ttl = "72h" }' >"$work/pool.hcl"
expect_text "a pool's identity TTL is warned of" 'node_identity_ttl .*no effect' steppe node pool apply "$work/pool.hcl"
curl -sf -o /dev/null -X PUT "$STEPPE_ADDR/v1/operator/scheduler/configuration" -d '{"NodeLimitForFeasibilityChecks": 40}'
for name in NodeIdentityTTL NodeLimitForFeasibilityChecks; do
  until_text "the leader warns of $name" "WARN.*$name is stored and has no effect" cat "$work/agent.log"
done
expect "the agent ends on SIGTERM" stop_agent
end_test
