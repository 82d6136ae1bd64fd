#!/usr/bin/env bash
# The manual's job files, configuration and commands about jobs work as written on a secure cluster.
images="busybox nginx"
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/manual.sh
form_cluster s1
node=$(node_id s1)

for file in blocks/*.job; do expect "${file#*/} is a valid job" steppe job validate "$file"; done
for file in blocks/*.agent; do
  sed "s/…/$(printf %032d 0 | base64)/" "$file" >part.hcl
  expect "${file#*/} is valid configuration" steppe config validate /src/tools/package/steppe.hcl part.hcl
done

block containers 'job "web"' >nginx.hcl
block connect 'group "api"' | sed 's/config { image.*/config {\nimage = "busybox:1"\nargs = ["sleep", "999"]\n}/' >mesh.hcl
must steppe job run -detach nginx.hcl
must steppe job run -detach -grant mesh.hcl
site_job shop 1

example getting-started 'job init' 'hello from' '# shows what would change' '|| [ $? = 1 ] #'
example getting-started 'operator api' '"Name": "example"'
block jobs 'job "report"' >report.nomad.hcl
example jobs 'periodic force' complete
until_text "the nightly job has run" 'all is well' steppe log search -job report
example jobs 'quota init' 'Evaluation' 'job run' 'job run -detach'

until_text "the first container answers" '^200$' curl -so /dev/null -w '%{http_code}' "http://${address[s1]}:8080/"
web=$(live web ID)
mkdir site
echo copied >site/index.html
example container-tools 'alloc cp' '' 5f3a "$web"
example logs 'log search' '' ' -f ' ' ' pi-2 s1
example logs 'log failures' ''
example outages 'steppe health' 'Client Status' NODE_ID "$node" ALLOC_ID "$web"
example health 'job restart' ''
example health 'steppe health' 'Nothing needs attention'
example services 'service list' '\.consul\.$' ALLOC "$(live shop ID)"
example troubleshooting 'operator debug' Wrote

await runs_on part s1 s1
example connect 'alloc status' 'part .*passing' ALLOC "$(query job/part/allocations '.[] | select(.TaskGroup == "web").ID')"
must steppe intention delete web api
example connect 'intention create' Denied 'check web db' 'check web db || [ $? = 2 ]'
example connect 'name bind' 'db +shop'
example connect 'ca rotate' ''
example consul-api 'service/register' ''
example consul-api 'session/create' true
expect "the policy for keys is accepted" steppe acl policy apply -namespace default -job shop keys <(block consul-api 'kv:shop')

echo note >notes.txt
example volumes 'nomad/jobs/files' '' -apr1 '-apr1 sesame' '-u ann' '-u ann:sesame' NODE "${address[s1]}"
example devices 'gpu-profiles' ''
example devices 'miner.nomad.hcl' Evaluation 'job run' 'job run -detach' IMAGE busybox
example configuration 'pause-eval-broker' '' 'eval delete' 'eval delete -yes'

example edge 'token create' steppe1-client cluster.example.org "${address[s1]}"
add_host c1
enroll c1 join "$(grep -o 'steppe1-client-[^ "]*' example.out | head -n 1)"
await node_is c1 ready
example edge 'sensor.nomad.hcl' '' 5d1c "$(node_id c1)"
await runs_on sensor c1
example edge 'node status' 'online .*sensor v0'
must steppe node pool apply - <<<'node_pool "rigs" {}'
example edge 'rig.nomad.hcl' Evaluation YOUR-MINER busybox
example edge 'port-forward' 200 '7f3a 8080:http' "$web 8081:http & curl -I 127.0.0.1:8081"
example updates 'job status' running sensor.hcl sensor.nomad.hcl
example updates 'ignore_update_locks' '' NODE "$(node_id c1)"
NOMAD_ALLOC_DIR=. example updates 'flock' 'mixing a batch' ./mix 'cat update.lock'
end_test
