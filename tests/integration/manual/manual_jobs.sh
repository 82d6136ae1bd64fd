#!/usr/bin/env bash
# The manual's job files, configuration and commands about jobs and their content work as written on a secure cluster.
images="busybox nginx"
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/manual.sh
. /src/tests/integration/lib/content.sh
form_cluster s1

for file in blocks/*.job; do expect "${file#*/} is a valid job" steppe job validate "$file"; done
for file in blocks/*.agent; do
  sed "s/…/$(printf %032d 0 | base64)/" "$file" >part.hcl
  expect "${file#*/} is valid configuration" steppe config validate /src/tools/package/steppe.hcl part.hcl
done

make_program hello 1
rm hello.nomad.hcl # It is a link to another example.
block content 'job "hello"' >hello.nomad.hcl
example content 'steppe job run hello' ''
until_text "the program runs" '^version 1$' versions_of hello

make_image layout 2
tar -C layout -cf shop.tar .
example content 'container image push' ''
content_job shop docker "$(block content 'image = "steppe.internal' | grep image)"
must steppe job run shop.hcl
until_text "the image runs" '^version 2$' versions_of shop
example content 'steppe content list' ''
for job in hello shop; do must steppe job stop -detach -purge $job; done

block containers 'job "web"' >nginx.nomad.hcl
block networking 'group "api"' | sed 's/config { image.*/config {\nimage = "busybox:1"\nargs = ["sleep", "999"]\n}/' >mesh.hcl
must steppe job run -detach -grant mesh.hcl
site_job shop 1
example containers 'nginx.nomad.hcl' ''

example jobs 'job init' 'hello from' '# shows what would change' '|| [ $? = 1 ] #'
example jobs 'operator api' '"Name": "example"'
block jobs 'job "report"' >report.nomad.hcl
example jobs 'periodic force' complete
tries=60 example jobs 'log search' ''
block secrets 'job "login"' >login.nomad.hcl
example secrets 'var put' ''
tries=60 example secrets 'alloc logs' ''
example jobs 'quota init' 'Evaluation' 'job run' 'job run -detach'

web=$(live web ID)
mkdir site
echo copied >site/index.html
example containers 'alloc cp' '' 5f3a "$web"
example health 'log search' '' ' -f ' ' ' pi-2 s1
example reference-logs 'log failures' ''
example jobs 'job restart' ''
expect_text "all examples so far are healthy" 'Nothing needs attention' steppe health
must steppe job run -detach - <<'HCL'
job "mailer" {
  task "main" {
    driver = "docker"
    config {
      image = "busybox:1"
      args  = ["sh", "-c", "echo cannot reach the relay >&2; exit 1"]
    }
  }
}
HCL
tries=60 example health 'steppe health' '' 'steppe health' 'steppe health || [ $? = 2 ]'
tries=60 example troubleshooting 'log failures' ''
must steppe job stop -detach -purge mailer
reader_installs s1 bind9-dnsutils
example networking 'service list' '\.consul\.$' ALLOC "$(live shop ID)"
example troubleshooting 'operator debug' Wrote

await runs_on part s1 s1
example reference-connect 'alloc status' 'part .*passing' ALLOC "$(query job/part/allocations '.[] | select(.TaskGroup == "web").ID')"
must steppe intention delete web api
example reference-connect 'intention create' Denied 'check web db' 'check web db || [ $? = 2 ]'
example reference-connect 'name bind' 'db +shop'
example reference-connect 'ca rotate' ''
example reference-consul-api 'service/register' ''
reader_installs s1 jq
example reference-consul-api 'session/create' true
expect "the policy for keys is accepted" steppe acl policy apply -namespace default -job shop keys <(block reference-consul-api 'kv:shop')

echo note >notes.txt
example reference-volumes 'nomad/jobs/files' '' -apr1 '-apr1 sesame' '-u ann' '-u ann:sesame' NODE "${address[s1]}"
example reference-devices 'gpu-profiles' ''
example rigs 'miner.nomad.hcl' Evaluation 'job run' 'job run -detach' IMAGE busybox
example rigs 'count=1 chat' 'validation successful' 'job run' 'job validate' # devices/device_chat.sh runs it
example rigs '-var model=' 'validation successful' 'job run' 'job validate'
example reference-configuration 'pause-eval-broker' '' 'eval delete' 'eval delete -yes'

add_host c1
example edge 'token create' steppe1-client cluster.example.org "${address[s1]}"
enroll c1 join "$(grep -o 'steppe1-client-[^ "]*' example.out | head -n 1)"
await node_is c1 ready
example edge 'sensor.nomad.hcl' '' pump-4 c1
await runs_on sensor c1
example edge 'node status' '' pump-4 c1
until_text "the sensor is healthy" 'c1 .* current' steppe job devices sensor
example edge 'job hold' '' pump-4 c1
block edge 'steppe.https=' | sed '/^ *provider = /r /dev/stdin' sensor.nomad.hcl >named-sensor.hcl
must grep -q steppe.https named-sensor.hcl
expect "the sensor takes the tag with its device's name" steppe job validate named-sensor.hcl
example rigs 'rig.nomad.hcl' Evaluation YOUR-MINER busybox
example edge 'address add' 'learn this address' cluster.example.net "${address[s1]}"
example edge 'port-forward' 200 'pump-4 sensor 8080:http' \
  "s1 $(query "allocation/$web" .JobID) 8081:http & curl -I 127.0.0.1:8081"
mkdir meter
echo 'services: {app: {image: "busybox:1", init: true, command: sleep 9999, environment: [INTERVAL]}}' >meter/compose.yaml
folder=meter example edge 'compose up -node-pool' ''
folder=meter tries=30 example edge 'INTERVAL=10' '^INTERVAL=10' pump-4 c1 'var put' 'var put -force'
example reference-updates 'ignore_update_locks' '' NODE "$(node_id c1)"
NOMAD_ALLOC_DIR=. example reference-updates 'flock' 'mixing a batch' ./mix 'cat update.lock'

. /src/tests/integration/lib/rig.sh
for bus in 1 2; do nvidia_card $bus 'RTX 3080' 10240; done
agent_settings=$(devices_plugin) join_hosts c2
tries=60 example rigs 'node status' '' rig-7 c2
end_test
