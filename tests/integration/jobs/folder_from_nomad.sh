#!/usr/bin/env bash
# (long) (host) A real Nomad with namespaces, policies and five jobs is exported, and they run on Steppe.
peers=nomad harness=agent
. "$(dirname "$0")/../lib/service_peers.sh"
. /src/tests/integration/lib/folder.sh
mkdir disk
cat >node.hcl <<HCL
disable_update_check = true
client {
  cpu_total_compute = 10000
  options           = { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean" }
  host_volume "disk" { path = "$work/disk" }
}
HCL
# A server alone has all that an export reads.
cat >nomad.hcl <<HCL
disable_update_check = true
data_dir             = "$work/nomad"
bind_addr            = "127.0.0.1"
ports { http = $((port + 1)) }
advertise {
  http = "127.0.0.1"
  rpc  = "127.0.0.1"
  serf = "127.0.0.1"
}
acl { enabled = true }
server {
  enabled          = true
  bootstrap_expect = 1
}
consul {
  server_auto_join = false
  client_auto_join = false
  auto_advertise   = false
}
HCL
nomad agent -config nomad.hcl >nomad.log 2>&1 &
nomad_pid=$!
at_end() { kill "$nomad_pid" 2>/dev/null; }
old_address=http://127.0.0.1:$((port + 1)) old_token=
old() { NOMAD_ADDR=$old_address NOMAD_TOKEN=$old_token nomad "$@"; }
until_text "Nomad is up" '"SecretID"' old acl bootstrap -json || { tail nomad.log; exit 1; }
old_token=$(jq -r .SecretID "$work/out")

for space in shop ops; do
  expect "Nomad has the namespace $space" old namespace apply -description "of $space" $space
  expect "and its policy" old acl policy apply $space - <<<"namespace \"$space\" { policy = \"write\" }"
done
expect "and a role" old acl role create -name staff -policy shop -policy ops
expect "and a variable" old var put -namespace shop nomad/jobs/web word=sesame

service=$'network {\nport "http" {}\n}\nservice {\nprovider = "nomad"\nport = "http"\n}'
{
  printf 'variable "colour" {}\nvariable "api_token" {}\n'
  run="echo \$SHOWN >$work/web; exec sleep 900" job_text web '' "$service" 'env { SHOWN = join("-", [var.colour, var.api_token]) }'
} >web.hcl
run="touch $work/db; exec sleep 900" job_text db 'namespace = "shop"' $'volume "disk" {\ntype = "host"\nsource = "disk"\n}' >db.hcl
run="touch $work/report" job_text report $'namespace = "ops"\ntype = "batch"\nperiodic { crons = ["0 3 * * *"] }' >report.hcl
job_text exporter $'namespace = "ops"\ntype = "system"' >exporter.hcl
echo 'from a file' >page.txt
run="cp local/page $work/pages; exec sleep 900" job_text pages '' "$service" \
  $'template {\ndestination = "local/page"\ndata = file("page.txt")\nchange_mode = "signal"\nchange_signal = "SIGHUP"\n}' >pages.hcl
expect "Nomad has web" old job run -detach -namespace shop -var colour=red -var api_token=hunter22 web.hcl
for name in db report exporter pages; do expect "Nomad has $name" old job run -detach $name.hcl; done
expect "and a run of the periodic job" old job periodic force -detach -namespace ops report


# ---- Texts that are out of date, and what Nomad adds ----
edit_by_api() {
  old job inspect -namespace "$1" "$2" | jq "{Job: (.Job | $3)}" | old operator api -X PUT "/v1/jobs?namespace=$1"
}
job_text edited '' '' 'env { RELEASE = "1" }' >edited.hcl
job_text meshed 'meta { file = file("page.txt") }' \
  $'count = 0\nnetwork { mode = "bridge" }\nservice {\nport = "80"\nconnect {\nsidecar_service {}\n}\n}' >meshed.hcl
job_text jailed | sed 's/raw_exec/pot/' >jailed.hcl
for name in edited meshed jailed; do expect "Nomad has $name" old job run -detach $name.hcl; done
expect "a script changes one" edit_by_api default edited '.TaskGroups[0].Tasks[0].Env.RELEASE = "9"'
exits "an export that lacks a job exits with 2" 2 \
  steppe cluster export -address "$old_address" -token "$old_token" -public 'meshed/*' partial
said "and names it" '"jailed", which Steppe cannot run: there is no driver pot'
expect "the changed job is JSON" jq -e '.TaskGroups[0].Tasks[0].Env.RELEASE == "9"' partial/jobs/edited.nomad.json
no_match "Nomad's sidecar is left out" -E 'envoy|plugins.cni' partial/jobs/meshed.nomad.json
for name in edited meshed jailed; do expect "$name is purged" old job stop -purge -detach $name; done

weak=$(old acl token create -policy shop -json | jq -r .SecretID)
refused "a token that sees a part exports nothing" 'management token' steppe cluster export -address "$old_address" -token "$weak" site
expect "Nomad is exported" steppe cluster export -address "$old_address" -token "$old_token" -public colour -public 'pages/*' site
said "the export names the variable" 'nomad/jobs/web@shop'
no_match "it has no secret" -rE 'sesame|hunter22' site
expect "it has the submitted text" cmp web.hcl site/jobs/shop/web.nomad.hcl
expect "and five jobs" test "$(find site -name '*.nomad.*' | wc -l)" = 5
refused "the folder is not applied to Nomad" 'is no Steppe' steppe cluster apply -address "$old_address" -token "$old_token" site
kill "$nomad_pid"
wait "$nomad_pid"

start_with_acls -dev -config node.hcl
expect "the secret input is stored" steppe var put -namespace shop steppe/inputs/web api_token=hunter22
expect "the folder is applied" steppe cluster apply -timeout 2m site
until_text "a job has its inputs" '^red-hunter22$' cat web
until_text "another has its file" '^from a file$' cat pages
expect_text "the system job runs" '^running$' job_field exporter/allocations '.[].ClientStatus' ops
expect_text "the policies have come" 'namespace "ops"' steppe acl policy info ops
expect_text "and the role" 'staff' steppe acl role list
expect_text "the job with data has never run" '^0$' job_field db/allocations length shop
expect_text "the periodic job is stopped" true job_field report .Stop ops
expect "the plan is empty" steppe cluster plan site

expect "the owner starts the one" steppe job start -namespace shop db
expect "and the other" steppe job start -namespace ops report
sed -i 's/sleep 900/sleep 901/' site/jobs/shop/db.nomad.hcl
expect "a later change is applied" steppe cluster apply site
expect_text "which leaves the job running" '^running$' job_field db .Status shop
expect "the periodic job is launched" steppe job periodic force -namespace ops report
until_text "and runs" '^report$' ls report
end_test
