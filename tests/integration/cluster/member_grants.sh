#!/usr/bin/env bash
# The servers grant a member's pool, name, certificate and role, and take them back, while a task keeps running.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/members.sh
agent_settings='autopilot { server_stabilization_time = "1s" }'
form_cluster s1 c1
keeper db "$(named_volume data)" "$(pinned_to c1)"
await runs_on db c1

# A device asks for more than its token gives.
once=$(steppe cluster token create -node-pool edge -uses 1)
client_settings='node_pool = "core"' agent_settings+=$'\nhttp_api_host_names = ["10.96.0.1", "shop.example"]' add_host c2
enroll c2 join -name s1 "$once"
device=$(query cluster/members '.[] | select(.NodePool == "edge").Name')
expect_text "a name in use is made unique" '^s1-[0-9a-f]{4}$' echo "$device"
until_text "the token decides the pool" '^edge$' node_field "$device" NodePool
certificate_of c2 >names
expect_text "the certificate has the host's address" '10\.96\.0\.12' cat names
expect "but no other member and no public name" not grep -E 'DNS:s1,|10\.96\.0\.1,|shop' names

add_host c3
expect_text "a used-up token is refused" 'is used up' steppe_on c3 cluster join -config-dir "$work/c3/config" "$once"
expect_text "so is a name in use" 'another member is named c1' steppe cluster member update -name c1 "$device"
expect_text "and the pool all" 'is not "all"' steppe cluster member update -node-pool all "$device"
expect_text "and an unknown member" 'no member has the name' steppe cluster member promote nobody
expect_text "the last server is not demoted" 'is the last server' steppe cluster member demote s1
expect_text "nor removed" 'is the last server' steppe cluster member remove s1

expect "an operator changes a member" steppe cluster member update -name c2 -node-pool default -allow-name shop.example "$device"
until_text "its node follows" '^default$' node_field c2 NodePool
until_text "and its certificate" 'shop.example' certificate_of c2

expect_text "a client is promoted" 'two servers' steppe cluster member promote c1
until_text "health says what two servers mean" 'stops if either' conditions
must steppe cluster member promote c2
until_text "three servers vote" '^c1 c2 s1$' voters || exit

power_off c2
expect_text "a demotion must leave a quorum" 'no quorum: first start or remove c2' steppe cluster member demote c1
must steppe cluster ca rotate
until_text "the running servers renew" '^2$' query cluster/members 'map(select(.Generation == 2)) | length'
must steppe cluster ca retire -force
until_text "and do so after the retirement" '^2$' query cluster/members 'map(select(.Generation == 3)) | length'
power_off s1
power_on c2
talk_to c1
until_text "a server that missed the rotation helps to elect a leader" '^3$' member c2 .Generation || exit
power_on s1
await steppe cluster member demote c2
expect "a second server is demoted, through its own API" steppe cluster member demote c1
talk_to s1
until_text "one server is left" '^s1$' voters
for host in c1 c2; do await on $host test ! -e /var/lib/steppe/server/keyring; await answers $host; done

# A lost device is removed while it runs.
must steppe var put nomad/jobs/reader word=sesame
must steppe job run -detach - <<HCL
job "reader" {
  $(pinned_to c2)
  task "t" {
    driver = "docker"
    identity { env = true }
    config {
      image = "busybox:1"
      args  = ["sleep", "9999"]
    }
  }
}
HCL
await runs_on reader c2
identity=$(in_task reader 'echo $NOMAD_TOKEN')
as_task() { NOMAD_TOKEN=$identity api var/nomad/jobs/reader -w ' %{http_code}'; }
expect_text "a task reads its variable" sesame as_task
revoked=$(join_token client)
must steppe operator snapshot save before.snap
must steppe cluster token revoke "$revoked"

expect "its member is removed" steppe cluster member remove c2
until_text "the task's identity ends" ' 403$' as_task
until_text "the agent says why it is out" 'servers refuse this agent.*removed' cat c2/agent.log
until_text "and appears in health" 'Agent c2 is refused' conditions

must steppe operator snapshot restore before.snap
until_text "a restore brings back neither its node" '^c1 s1$' query nodes 'map(.Name) | sort | join(" ")'
expect_text "nor the member" '^c1 s1$' query cluster/members 'map(.Name) | sort | join(" ")'
expect_text "nor a revoked token" 'was revoked' steppe_on c3 cluster join -config-dir "$work/c3/config" "$revoked"
until_text "the first task ran all the time" '^start$' rows_of db

stop_agent_on c2
expect_text "an enrolled agent does not start without TLS" 'member of a secure cluster' \
  on c2 timeout 20 "$bin/steppe" agent -server -bootstrap-expect 1 -data-dir /var/lib/steppe
end_test
