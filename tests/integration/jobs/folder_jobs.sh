#!/usr/bin/env bash
# A folder's jobs are planned, applied, exported and pruned. Errors, missing rights and others' changes stop an apply.
# shellcheck disable=SC2016 # jobs expand their own variables
. "$(dirname "$0")/../lib/agent.sh"
. /src/tests/integration/lib/folder.sh
start_with_acls -dev
plan() { steppe cluster plan "$@" site; }
apply() { steppe cluster apply "$@" site; }

mkdir -p site/jobs/{shop,sorted} site/{namespaces,policies,terraform}
echo 'name = "shop"' >site/namespaces/shop.hcl
cat >site/cluster.hcl <<'HCL'
folder { name = "site" }
grant "api" { namespace = "shop" }
job "api" {
  namespace     = "shop"
  secret_inputs = ["word"]
}
job "later" { start = false }
HCL
{
  echo 'variable "word" {}'
  job_text api '' '' $'env { CODED = base64encode(var.word) }\ntemplate {\ndestination = "local/db"
    data = "{{ (nomadVar \\"shared/db\\").host }}"\n}'
} >site/jobs/shop/api.nomad.hcl
{ echo 'variable "colour" {}'; job_text web '' 'count = 1' 'env { COLOUR = var.colour }'; } >site/jobs/web.nomad.hcl
printf '\xef\xbb\xbfcolour = "red"\r\n' >site/jobs/web.vars.hcl
job_text later '' '' 'env { SETTINGS = file("settings.json") }' >site/jobs/later.nomad.hcl
echo '{}' >site/jobs/settings.json
job_text fleet $'type = "system"\nmeta { release = "1" }' >site/jobs/fleet.nomad.hcl
run="echo ran >>$work/runs" job_text once 'type = "batch"' >site/jobs/once.nomad.hcl
echo 'not a job' | tee site/jobs/web.nomad.hcl~ site/jobs/._web.nomad.hcl >site/README.md

job_text plain '' '' 'env { ID = uuidv4() }' >site/jobs/sorted/plain.hcl
echo 'type = "csi"' >site/jobs/sorted/volume.hcl
echo 'path "secret/*" { capabilities = ["read"] }' >site/policies/vault.hcl
echo 'include {' >site/terraform/terragrunt.hcl

# ---- A blank cluster ----
exits "a plan with changes exits with 2" 2 plan
said "it lists a missing input" 'var put -namespace.shop steppe/inputs/api .?word='
refused "which stops an apply" 'Store the missing variables' apply
expect "the input is stored" steppe var put -namespace shop steppe/inputs/api word=sesame
refused "so does a variable that a task reads" 'var put .*shared/db' apply
lacks "nothing was changed" shop steppe namespace list
expect "the variable is stored" steppe var put -namespace shop shared/db host=db
expect "the folder is applied" apply
expect_text "the granted job runs by then" 'running' job_field api .Status shop
expect_text "a job with start = false has never run" '^0$' job_field later/allocations length
expect "its owner starts it" steppe job start -detach later
expect "the plan is empty, also for a job with a random value" plan
expect_text "which is in default, whatever its directory" '^0$' job_field plain .Version
expect "it is dropped" rm site/jobs/sorted/plain.hcl
expect "and pruned" apply -prune

# ---- Export ----
{ echo 'variable "db_password" {}'; job_text foreign '' '' 'env { A = var.db_password }'; } >foreign.hcl
NOMAD_VAR_unrelated=swordfish expect "somebody runs a job" steppe job run -detach -var db_password=hunter22 foreign.hcl
expect "the cluster is exported" steppe cluster export closed
no_match "no input is written unasked" -rE '"red"|hunter22|"SETTINGS"' closed
expect_text "the export says that texts are verbatim" verbatim \
  steppe cluster export -public colour -public word -public 'later/*' copy
said "a name that a folder keeps secret stays so" 'public word matches no input'
never_said "it prints no secret" 'sesame|hunter22'
no_match "and writes none" -rE 'sesame|c2VzYW1l|hunter22|swordfish' copy
expect "a job has its text" cmp site/jobs/web.nomad.hcl copy/jobs/web.nomad.hcl
expect "and its inputs" grep -x 'colour = "red"' copy/jobs/web.vars.hcl
expect "one with local files is JSON" jq -e '.TaskGroups[0].Tasks[0].Env.SETTINGS == "{}\n"' copy/jobs/later.nomad.json
expect "the grant is there" grep '^grant "api"' copy/cluster.hcl
expect "the folder keeps its name" grep '"site"' copy/cluster.hcl
expect "the export's plan is empty" steppe cluster plan copy
refused "an export replaces nothing" 'replaces nothing' steppe cluster export site
steppe job inspect later >copy/jobs/later.nomad.json
expect "the output of job inspect is the same job" steppe cluster plan copy
sed -i 's/"Count"/"Cuont"/' copy/jobs/later.nomad.json
refused "a misspelt key in it is an error" 'unknown key "Cuont"' steppe cluster plan copy
echo 'hunter22' >app.conf
job_text foreign '' '' 'env { A = file("app.conf") }' >foreign.hcl
expect "a job includes a secret file" steppe job run -detach foreign.hcl
long=$(printf 'ночная-выгрузка-%.0s' 1 2 3 4 5 6 7 8)
expect "another has a long name" steppe job run -detach - <<<"$(job_text "$long" 'type = "batch"' 'count = 0')"
expect "and is stopped" steppe job stop -detach "$long"
expect_text "an export leaves the file out" 'foreign.nomad.hcl needs' steppe cluster export second
no_match "also from JSON" -r hunter22 second
expect "the name stays readable" ls second/jobs/ночная-выгрузка-*
rm second/jobs/{foreign,later}.nomad.hcl
expect "and is found again" steppe cluster plan second

# ---- What is not drift ----
expect "a job is scaled" steppe job scale -detach web 2
expect "another is held" steppe job hold fleet
collected() { steppe system gc && steppe job status once; }
until_text "the finished batch job is collected" 'No job' collected
expect "none of that is drift" plan
echo 'colour = "blue"' >site/jobs/web.vars.hcl
sed -i 's/release = "1"/release = "2"/' site/jobs/fleet.nomad.hcl
expect "a secret changes" steppe var put -force -namespace shop steppe/inputs/api word=barley
exits "those changes are" 2 plan -out site.plan
said "the plan has the difference" 'COLOUR.*"red" => "blue"'
said "and the restarts" 'restarts task t of group "g" \(2 instances\)'
never_said "but no secret, even encoded" 'sesame|barley|c2VzYW1l|YmFybGV5'
expect "the saved plan is applied" apply -plan site.plan
expect "and can be repeated" apply -plan site.plan
expect_text "the count is kept" '^2$' job_field web '.TaskGroups[0].Count'
expect_text "and the hold" '^0 held$' job_field fleet/devices '.Devices[0] | "\(.Version) \(.Rule)"'
expect_text "the batch job has run once" '^1 ' wc -l runs

# ---- Changes since the plan ----
sed -i 's/count = 1/count = 3/' site/jobs/web.nomad.hcl
exits "a new count in the file is drift" 2 plan -out site.plan
echo 'colour = "green"' >site/jobs/web.vars.hcl
refused "a later edit stops the saved plan" '"web" was changed in the folder' apply -plan site.plan
echo 'colour = "blue"' >site/jobs/web.vars.hcl
expect "somebody stops the job" steppe job stop -detach web
refused "which stops it too" '"web" was changed in the cluster' apply -plan site.plan
expect_text "the job stays stopped" true job_field web .Stop

# ---- Rights ----
mkdir -p team/jobs/shop
job_text allowed | tee team/jobs/allowed.nomad.hcl >team/jobs/shop/allowed.nomad.hcl
token=$(token_for team 'namespace "default" {
  policy = "write"
}
namespace "shop" { policy = "read" }')
exits "a token that may only read can plan" 2 steppe cluster plan -token "$token" team
refused "but not apply" '"shop" needs .*submit-job' steppe cluster apply -token "$token" team
lacks "not even the part that it may" allowed steppe job status
expect_text "one that may not read a job plans the rest" '"allowed" is not compared' \
  steppe cluster plan -token "$(token_for shop 'namespace "shop" { policy = "write" }')" team
said "and counts it as neither new nor the same" '1 to create, .* Not compared: 1'
rm -r team/jobs/shop
job_text mounts '' $'volume "v" {\ntype = "host"\nsource = "v"\n}' >team/jobs/mounts.nomad.hcl
refused "nor without the right to mount a volume" 'lacks the rights above' steppe cluster apply -token "$token" team
rm team/jobs/mounts.nomad.hcl
head -n 1 site/cluster.hcl >team/cluster.hcl
expect_text "a team's folder of the owner's name would prune nothing unasked" '\[prune-most:default/job' \
  steppe cluster plan -token "$token" -prune team
refused "and a team with no part in the record cannot use the name" 'another folder is named' \
  steppe cluster plan -token "$(token_for reader 'namespace "default" { policy = "read" }')" team
echo 'folder { name = "team" }' >team/cluster.hcl
job_text moved | tee team/jobs/moved.nomad.hcl >site/jobs/moved.nomad.hcl
expect "a job is the owner's" apply
expect "the team applies its folder, which has that job too" steppe cluster apply -token "$token" -prune team
rm site/jobs/moved.nomad.hcl
expect_text "the owner's no longer stops it" 'stays: another folder declares it' apply -prune
rm team/jobs/moved.nomad.hcl
expect_text "but the team's does" '^Removed job "moved"' steppe cluster apply -token "$token" -prune team

# ---- Pruning ----
rm site/jobs/fleet.nomad.hcl
echo 'job "broken" {' >site/jobs/broken.nomad.hcl
exits "a syntax error exits with 1" 1 plan -prune
refused "and is not applied" '^jobs/broken.nomad.hcl:[0-9]' apply -prune
mv site/jobs/broken.nomad.hcl site/jobs/fleet.hcl
refused "nor is it passed over under another name" '^jobs/fleet.hcl:[0-9]' apply -prune
rm site/jobs/fleet.hcl
mkdir empty
refused "an empty folder is refused" 'declares nothing' steppe cluster apply -prune empty
head -n 1 site/cluster.hcl >empty/cluster.hcl
refused "with the folder's name it is a harm" 'prune-most' steppe cluster apply -prune empty
expect_text "without -prune a job stays" 'only -prune removes it' apply -detach
expect_text "none of those has pruned" false job_field fleet .Stop
rm -r site/jobs/shop site/namespaces site/jobs/{later.nomad.hcl,settings.json}
cp empty/cluster.hcl site
refused "pruning all jobs of a namespace is a harm" '\[prune-most:shop/job' apply -prune
expect "-prune succeeds with consent" apply -prune -accept prune-most:shop/job
said "it revokes the grant" '^Removed grant "api"'
expect_text "and stops the folder's job" true job_field fleet .Stop
expect_text "but not somebody else's" false job_field foreign .Stop
expect_text "or the team's" false job_field allowed .Stop
expect "the namespace stays" steppe namespace status shop
expect "nothing is left to do" plan -prune
expect_text "an export leaves a pruned job out" '"fleet", which was pruned' steppe cluster export third

# ---- Health ----
run='exit 3' job_text bad '' $'restart {\nattempts = 0\nmode = "fail"\n}' |
  sed 's/update {.*/update { progress_deadline = 0 }/' >site/jobs/bad.nomad.hcl
refused "a job that fails, fails the apply" '^job "bad": its deployment has failed' apply
refused "and its repetition" '^job "bad": its deployment has failed' apply
exits "and is drift" 2 plan
refused "-retry submits it again" '^Changed job "bad"' apply -retry
expect_text "as a new version" '^1$' job_field bad .Version
rm site/jobs/bad.nomad.hcl
reverting() { job_text reverting '' $'restart {\nattempts = 0\nmode = "fail"\n}' | sed "s/update {.*/update {\nauto_revert = true\n$1\n}/"; }
reverting 'min_healthy_time = "100ms"' >site/jobs/reverting.nomad.hcl
expect "a job with auto_revert is applied" apply -prune
run='exit 3' reverting 'progress_deadline = 0' >site/jobs/reverting.nomad.hcl
refused "its revert to a healthy version is a failure too" '^job "reverting": .*(reverted|has failed)' apply
refused "which the next apply reports" '^job "reverting": .*reverted' apply -detach
expect_text "without submitting it" '^2$' job_field reverting .Version
end_test
