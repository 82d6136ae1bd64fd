#!/usr/bin/env bash
# Two teams share a secure cluster: ports, environment, names, volumes, content, conditions, grants, restores, and a namespace that is made again.
# shellcheck disable=SC2016 # jobs expand their own variables
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh

use_cgroups
SITE_PASSWORD=of-the-agent form_cluster s1 c1
declare -A token=()
team_policy() {
  echo "namespace \"$1\" { policy = \"write\" capabilities = [\"host-volume-delete\"] variables {
    path \"*\" { capabilities = [\"read\", \"write\", \"destroy\"] } path \"locked/*\" { capabilities = [\"deny\"] } } }
    host_volume \"data\" { policy = \"write\" } node { policy = \"read\" }"
}
for team in blue red; do
  must steppe namespace apply $team
  token[$team]=$(token_with $team "$(team_policy $team)")
done
# as TEAM COMMAND...
as() { NOMAD_TOKEN=${token[$1]} NOMAD_NAMESPACE=$1 "${@:2}"; }
alloc_in() { as "$1" query "job/$2/allocations?namespace=$1" 'max_by(.CreateIndex).ID'; }
inside() { as "$1" steppe alloc exec -i=false -t=false "$(alloc_in "$1" "$2")" sh -c "$3"; }
health_of() { as "$1" query 'conditions?namespace=*' '.Conditions[] | "\(.Kind): \(.Subject): \(.Cause) \(.NextStep)"'; }
absent() { local text; text=$("${@:2}" 2>&1) && ! grep -E -- "$1" <<<"$text"; }

volume_on() { printf 'type = "host"\nname = "data"\nnode_id = "%s"\ncapability {\naccess_mode = "single-node-single-writer"\nattachment_mode = "file-system"\n}\n' "$(node_id "$1")"; }
volume_block() { printf 'volume "v" {\ntype = "host"\nsource = "%s"\n}\n' "$1"; }
mount=$'volume_mount {\nvolume = "v"\ndestination = "/data"\n}'
idle=$(container 'trap exit TERM; sleep 600 & wait')
# store TEAM: a job that serves its volume under the name "db".
store() {
  as "$1" submit db docker "$(container 'echo $NOMAD_NAMESPACE >>/data/index.html; sync /data/index.html; trap exit TERM; httpd -f -p $NOMAD_PORT_web -h /data & wait')"$'\nnetwork_mode = "host"' \
    "$mount" "$(volume_block data)"$'\nnetwork {\nport "web" {}\n}\nservice {\nname = "db"\nport = "web"\n}'
}
port() { printf 'network {\nport "web" { static = %s }\n}\n' "$1"; }

for team in blue red; do
  expect "$team creates the volume data on the same node" as $team steppe volume create - < <(volume_on s1)
  store $team
done
as red must steppe var put nomad/jobs/shop password=of-red
as blue must steppe var put site/db password=of-blue
must steppe var put -namespace blue locked/db password=of-the-administrator
as red submit holder docker "$idle" '' "$(port 8080)$(echo; pinned_to s1)"
as red submit broken docker "$(container 'echo reds-own-trouble; exit 1')"
as blue submit greedy docker "$idle" "$(template '{{ (nomadVar "nomad/jobs/shop@red").password }}')"

# Volumes
for team in blue red; do
  until_text "$team's job writes to its own volume" "^$team\$" inside $team db 'cat /data/* | xargs'
  expect "which it exports" as $team steppe volume export data $team.tar
  expect_text "with its own files" "^$team\$" tar -xOf $team.tar --wildcards '*index.html'
done
expect_text "a team has one volume of a name on a node" 'has a volume of this name' as red steppe volume create - < <(volume_on s1)
job_file other docker "$idle" "$mount" "$(volume_block red/data)"
expect_text "a refusal names the rule" '403 \(Permission denied: .*host_volume "red\*data" \{ policy = "write" \}' as blue steppe job run other.hcl
expect_text "and so does a plan" 'cannot run the job.*host_volume' as blue steppe job plan other.hcl
expect_text "the node's key for red's volume is no name" 'no host_volume red/data' steppe job plan -namespace blue other.hcl

# Ports, environment and names
await inside red holder true
job_file clash docker "$idle" '' "$(port 8080)$(echo; pinned_to s1)"
expect_text "a port belongs to the first job" 'port collision' as blue steppe job plan clash.hcl
expect "whose name the other team does not learn" absent holder eval 'as blue steppe job plan clash.hcl; true'
job_file agent docker "$idle" '' "$(port 4646)"
expect_text "no team gets the agent's port" 'port.*4646' as blue steppe job plan agent.hcl
expect "the agent has a password in its environment" grep -qa SITE_PASSWORD "/proc/$(agent_on s1)/environ"
as blue submit env exec "$(shell 'env; cat local/out; echo end')" "$(template '{{ env "SITE_PASSWORD" }}')" "$(pinned_to s1)"
for team in blue red; do
  as $team submit caller docker "$idle" '' 'network { mode = "bridge" }'
done
for team in blue red; do
  until_text "$team finds its own db by that name" "^$team\$" inside $team caller \
    "port=\$(nslookup -type=srv db.service.consul | awk '/service =/ { print \$(NF - 1) }'); wget -qO- db.service.consul:\$port"
done
await eval 'as blue steppe alloc logs "$(alloc_in blue env)" | grep -x end'
expect "a task gets nothing of the agent's password" absent of-the-agent as blue steppe alloc logs "$(alloc_in blue env)"

# Content and conditions
echo "red's program" >program
source=$(as red steppe content upload program | tail -n 1)
job_file thief exec "$(shell true)" "artifact { source = \"$source\" }"
expect_text "a digest does not open another team's upload" 'namespace blue has no upload' as blue steppe job run -detach thief.hcl
until_text "red sees its failing job" 'broken' health_of red
expect "and blue does not" absent 'broken|reds-own' health_of blue
expect_text "red's allocation is closed, without naming its namespace" 'lacks the capability read-job in the namespace concerned' \
  as blue api "allocation/$(alloc_in red db)"

# Grants
until_text "health gives no ready command for another team's variable" 'access-denied: .*beyond the job.s namespace; if its owner agrees' health_of blue
refused "an administrator's grant leaves it out" 'Not granted: .*nomad/jobs/shop in namespace red' steppe job grant -namespace blue greedy
expect_text "a team cannot ask for it" 'only a management token can' as blue steppe job grant -wide greedy
expect_text "so there is no policy yet" '^2$' query acl/policies length
expect "an administrator can" steppe job grant -namespace blue -wide greedy
job_file borrower docker "$idle" "$(template '{{ nomadVar "nomad/jobs/shop@red" }}')"
refused "a run whose grant would be left out fails" 'by adding -wide' steppe job run -namespace blue -detach -grant borrower.hcl
refused "before the submission" 'No job' steppe job status -namespace blue borrower
expect_text "it takes -wide itself" 'Created the grant' steppe job run -namespace blue -detach -grant -wide borrower.hcl
must steppe job stop -namespace blue -detach -purge borrower
job_file locked docker "$idle" "$(template '{{ (nomadVar "locked/db").password }}')"
expect_text "a team grants only what it reads itself" 'Permission denied: .*may not read the variable locked/db' as blue steppe job run -grant locked.hcl
job_file site docker "$idle" "$(template '{{ (nomadVar "site/db").password }}')"
expect_text "it grants its own variable" 'Created the grant' as blue steppe job run -detach -grant site.hcl
until_text "which the task reads" '^of-blue$' inside blue site 'cat /local/out'
expect_text "the grant names its maker" "by the token .*$(as blue query acl/token/self '.AccessorID[:8]')" steppe job grant -namespace blue -dry-run site
expect_text "red cannot revoke it" 'lacks the capability register-job or submit-job in namespace "blue"' as red api 'job/site/grants?namespace=blue' -X DELETE
expect_text "blue can" 'Revoked the grant' as blue steppe job grant -revoke site
expect_text "and can grant again" 'Created the grant' as blue steppe job grant site
as blue must steppe job stop -detach -purge site
until_text "the grant ends with the job" 'may not read the variable site/db' as blue steppe job plan site.hcl
until_text "the wide grant has worked" '^of-red$' inside blue greedy 'cat /local/out'

# Both volumes move, each with its own record, and outlast their agents.
for team in red blue; do expect "$team moves its volume" as $team steppe volume move data c1; done
stop_agent_on c1
start_agent_on c1
for team in blue red; do
  until_text "$team has its own data on the new node" "^$team( $team)+\$" inside $team db 'cat /data/* | xargs'
done
until_text "the node still keeps a record for each" '^2$' query "node/$(node_id c1)" '.Attributes | keys | map(select(startswith("unique.storage.copy."))) | length'

# A restore
leaked=$(token_with leaked 'namespace "red" { policy = "write" }')
must steppe operator snapshot save night.snap
must steppe acl token delete "$(NOMAD_TOKEN=$leaked query acl/token/self .AccessorID)"
must steppe acl policy apply leaked - <<<'namespace "red" { policy = "read" }'
must steppe operator root keyring rotate -now
for team in blue red; do as $team must steppe volume create - < <(volume_on s1 | sed s/data/later/); done
later=$(token_with later 'node { policy = "read" }')
expect_text "a restore says what it did to tokens" 'No deleted token has come back' steppe operator snapshot restore night.snap
NOMAD_TOKEN=$leaked expect_text "the deleted token stays deleted" '^Permission denied$' api 'jobs?namespace=red'
expect_text "the narrowed policy stays narrow" '"read"' query acl/policy/leaked .Rules
NOMAD_TOKEN=$later expect_text "a later token stays, and its key opens it" "^$later\$" query acl/token/self .SecretID
expect_text "-acls names the tokens that it brings back" 'brought back the token' steppe operator snapshot restore -acls night.snap
NOMAD_TOKEN=$leaked expect_text "which then work" '"holder"' api 'jobs?namespace=red'
until_text "both volumes of a name that the snapshot lacks are adopted" '^blue red$' \
  query 'volumes?type=host&namespace=*' 'map(select(.Name == "later" and .State == "ready").Namespace) | sort | join(" ")'

# Blue is deleted, and another team gets its name.
as blue must steppe job run -detach -grant site.hcl
old=$(alloc_in blue db)
echo "blue's program" >program
source=$(as blue steppe content upload program | tail -n 1)
for job in $(query 'jobs?namespace=blue' '.[].ID'); do as blue must steppe job stop -detach "$job"; done
expect_text "a namespace with data cannot be deleted" 'has volumes' steppe namespace delete blue
for id in $(query 'volumes?type=host&namespace=blue' '.[].ID'); do await as blue steppe volume delete -type host "$id"; done
for path in site/db locked/db; do must steppe var purge -namespace blue $path; done
await steppe namespace delete blue
must steppe namespace apply blue
refused "the old team's policy does not pass to a namesake" 'Permission denied' as blue steppe job plan site.hcl
must steppe acl policy apply blue - < <(team_policy blue)
expect_text "red's volume outlasts its namesake" '^red( red)+$' inside red db 'cat /data/* | xargs'
for list in jobs allocations vars 'volumes?type=host'; do
  expect_text "the new blue has no ${list%\?*}" '^0$' as blue query "${list%\?*}?type=host&namespace=blue" length
done
expect "nor conditions" absent 'greedy|site' health_of blue
expect "nor the old logs" not as blue steppe alloc logs "$old"
expect_text "nor grants" 'may not read the variable site/db' as blue steppe job plan site.hcl
job_file thief exec "$(shell true)" "artifact { source = \"$source\" }"
expect_text "nor uploads" 'namespace blue has no upload' as blue steppe job run -detach thief.hcl
expect_text "nor an administrator's grants" 'may not read the variable nomad/jobs/shop' steppe job plan -namespace blue greedy.hcl
as blue must steppe volume create - < <(volume_on c1)
store blue
until_text "its volume is a new one" '^blue$' inside blue db 'cat /data/* | xargs'

await as blue steppe job home copy db
power_off c1
expect_text "it fails over to a node on which red has a volume of that name" 'is now node s1' as blue steppe job home failover -yes db
until_text "with its own data" '^blue blue$' inside blue db 'cat /data/* | xargs'
power_on c1
until_text "and red keeps its own" '^red( red)+$' inside red db 'cat /data/* | xargs'
end_test
