#!/bin/bash
# A device joins by an edge token, starts offline on its stored values, and gets the meta that was set meanwhile.
. /src/tests/integration/lib/site.sh
. /src/tests/integration/lib/site_jobs.sh

page_shows() { STEPPE_ADDR=$NOMAD_ADDR node /src/agent/ui/tests/edge.js "$@"; }

server_settings=$short_heartbeats
client_settings='edge_ping_interval = "2s"'
form_cluster s1
add_host c1
field_token=$(steppe cluster token create -edge -node-pool field)
expect "a token's pool exists before its first device" steppe node pool info field
enroll c1 join "$field_token"
await node_is c1 ready
device=$(node_id c1)
expect_text "the token makes an edge node" 'c1 .* online +agent [0-9]' steppe node status
expect_text "another node warns of the key" 'edge_ping_interval .it needs client.edge' cat s1/agent.log
expect_text "servers get no edge token" 'is for clients' steppe cluster token create -edge -role server

must steppe var put nomad/nodes/c1/app wallet=w1
must steppe var put nomad/jobs/app word=sesame
wallet='{{ with nomadVar "nomad/nodes/c1/app" }}{{ .wallet }}{{ end }}'
# shellcheck disable=SC2016 # the task and the agent expand these
job_file app docker "$(container 'echo $WALLET $RATE $WORD $(cat /local/once) $(echo $NOMAD_TOKEN | cut -c-2) >/secrets/seen; exec sleep 9999')" "
  $(template "WALLET=$wallet"$'\nRATE={{ envOrDefault "meta.rate" "1" }}' secrets/env 'env = true')
  $(template '{{ range nomadService "none" }}{{ end }}{{ keyOrDefault "none" "once" }}' local/once 'once = true')"'
  kill_timeout = "1s"
  identity { env = true }
  secret "own" {
    provider = "nomad"
    path     = "nomad/jobs/app"
  }
  env { WORD = "${secret.own.word}" }'
sed -i '1a node_pool = "field"' app.hcl
must steppe job run -detach -grant app.hcl
must steppe job run -detach /src/docs/examples/sensor.nomad.hcl
expect "the rig's example is valid" steppe job validate /src/docs/examples/rig.nomad.hcl
no_match "a token's pool contradicts no setting of the device" "cluster's record" "$work/c1/agent.log"
await runs_on app c1
task=/var/lib/steppe/alloc/$(alloc_of app)/t
until_text "a task reads its node's variable" '^w1 1 sesame once ey$' on c1 cat "$task/secrets/seen"
expect_text "only root reads the stored values" '^600 root$' on c1 stat -c '%a %U' "$task/private/values"
expect_text "the API does not show them" prohibited steppe alloc fs "$(alloc_of app)" t/private/values

must steppe var put nomad/nodes/c1 wallet=w0
submit other docker "$(container 'exec sleep 9999')" "$(template '{{ nomadVar "nomad/nodes/c1" }}')"
until_text "a task on another node cannot read it" 'nomad/nodes/c1.*denied|denied.*nomad/nodes/c1' events_of other
must steppe job stop -purge -detach other

await runs_on sensor c1
steppe alloc port-forward -job sensor 8080:http >forward.log 2>&1 &
until_text "the sensor's example answers" UTC curl -sS -m 5 127.0.0.1:8080/latest

must steppe var put -force nomad/nodes/c1/app wallet=w2
until_text "the task follows the variable" '^w2 ' on c1 cat "$task/secrets/seen"
power_off c1
expect_text "meta waits, also before the absence is noticed" 'when it returns' steppe node meta apply -node-id "$device" rate=4
boot_host c1
cut_link c1
start_agent_on c1
await node_is c1 disconnected
must steppe node meta apply -node-id "$device" rate=5
expect_text "the queued meta shows" 'rate += 5' steppe node meta read -node-id "$device"
expect_text "a bad key is refused at once" 'is invalid' steppe node meta apply -node-id "$device" 'a b=1'
until_text "the task starts without servers" '^w2 1 sesame once ey$' on c1 cat "$task/secrets/seen"

sed 's/memory = 16/memory = 17/' /src/docs/examples/sensor.nomad.hcl >sensor.hcl
steppe job run -detach sensor.hcl >/dev/null
expect_text "the list says who is away and behind" 'c1 .*offline since 20.* sensor v0 +sensor v1' steppe node status
expect "so does the UI" page_shows clients "offline since" "sensor v1"
expect_text "its absence is no condition" '^$' query conditions '[.Conditions[] | select(.NodeID + .JobID != "").Cause] | join("; ")'

restore_link c1
until_text "its template follows the queued meta" '^w2 5 ' on c1 cat "$task/secrets/seen"
expect "its page shows its traffic" page_shows "clients/$device" "Traffic with the servers" "received"

on c1 flock "$task/../alloc/update.lock" sleep 999 &
sed -i 's/sleep 9999/sleep 9998/' app.hcl
must steppe job run -detach app.hcl
expect "a job's page shows what its update waits for" page_shows jobs/app "Preparing the update" "holds the update lock"

must steppe job stop -purge -detach app
await not on c1 test -e "$task/private/values"
ok "the values are erased with the allocation"

echo 'client { edge_alert_after = "1s" }' >c1/config/alert.hcl
stop_agent_on c1
start_agent_on c1
until_text "the owner sets a limit" 'alert_after += 1' steppe node status -verbose "$device"
cut_link c1
until_text "a longer absence is a condition" 'edge node is offline since' query conditions '.Conditions[].Cause'
end_test
