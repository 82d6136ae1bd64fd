#!/usr/bin/env bash
# `status JOB` and the job's page answer an owner's questions alike, and each command of the checklist completes its item.
. "$(dirname "$0")/../lib/restic.sh"
mkdir target
client_settings='host_volume "media" { path = "/srv" }'
agent_settings='acl { token_max_expiration_ttl = "1000h" }'
form_cluster s1
expect "plans have the parser's words" node /src/agent/ui/tests/job_words.js

# follow ITEM [VALUE]: runs the item's command, with VALUE in place of its last word.
follow() {
  local words
  read -ra words < <(query operator/checklist ".Items[] | select(.Name == \"$1\").Command")
  [ $# = 1 ] || words[-1]=$2
  "${words[@]}"
}
item_is() { until_text "$1" "^$2 +$3\$" steppe cluster checklist; }
shows() { until_text "$1" "$2" steppe status shop; }
token_for() {
  must steppe acl policy apply "$1" - < <(printf 'namespace "default" {\n%s\n}\n' "$2")
  steppe acl token create -name "$1" -policy "$1" -t '{{.SecretID}}'
}
shop_file() {
  local service=$'service {\nname = "shop"\nport = "http"\ntags = ["steppe.https=shop.example.org"]\n}'
  echo 'job "shop" {'
  echo 'update { min_healthy_time = "1s" }'
  member migrate true "$(meta once=on)"
  ports='port "http" { to = 80 }' member web "echo row >/data/rows; $(serve open)" \
    "$service"$'\n'"$(meta standby_pause=30s "$@")" '' "$(named_volume orders)"
  echo '}'
}
team=$(token_for team $'policy = "write"\nvariables {\npath "*" { capabilities = ["read"] }\n}')
viewer=$(token_for viewer 'capabilities = ["list-jobs", "read-job"]')

must steppe var put nomad/jobs/shop PASSWORD=sesame
shop_file >shop.hcl
memory=48 shop_file >larger.hcl
NOMAD_TOKEN=$team must steppe job run -detach shop.hcl
shows "it is up" '^State += up \(1 of 1 running; migrate completed\)'
shows "its name is not served yet" '^Address += https://shop.example.org \(not served until'
until_text "its address answers" '^open$' curl -sS -m 5 "$(query job/shop/overview '.Addresses[1].Address')"
must steppe job run -detach shop.hcl
shows "an unchanged job keeps its submitter" '^Version += 0, submitted by team \(token [0-9a-f]{8}\)'
shows "where its data is" '^Data += named volume orders on node s1$'
shows "all of it is at risk" '^At Risk += everything'
shows "its secrets" '^Secrets += nomad/jobs/shop$'
shows "Nomad's sections follow" '^Allocations$'
NOMAD_TOKEN=$viewer shows "a viewer has the overview" '^At Risk'
NOMAD_TOKEN=$viewer lacks "without the secrets" nomad/jobs steppe status shop

ln -s "$bin/steppe" nomad
lacks "job status keeps its form" '^At Risk' steppe job status shop
lacks "and so does nomad status" '^At Risk' ./nomad status shop
expect "and -json" jq -e '.[0].Summary.JobID == "shop"' <(steppe status -json shop)
must steppe namespace apply shop
shows "a job comes before a namespace of its name" '^State += up'

expect_text "a migration is completed in job status" 'migrate +0 +run +completed' steppe job status shop
expect_text "in its summary" '^migrate +0 +0 +0 +0 +1 ' steppe job status shop
expect_text "in node status" 'migrate +0 +run +completed' steppe node status s1
expect_text "in alloc status" '^Client Status += completed' steppe alloc status "$(live_in shop migrate ID)"

must steppe volume create - <<<$'name = "uploads"\ntype = "host"\nplugin_id = "mkdir"'
until_text "volume list -all has each type once" '^media static s1;orders named s1;uploads host s1;$' \
  steppe volume list -all -t '{{range .}}{{.Name}} {{.Type}} {{.NodeName}};{{end}}'
expect_text "one type" '^orders +named +default +s1 ' steppe volume list -type named
lacks "of one namespace" orders steppe volume list -all -namespace shop
lacks "the plain list is as before" 'orders|media' steppe volume list
NOMAD_TOKEN=$viewer expect_text "it says what a token cannot see" 'static volumes are left out' steppe volume list -all

item_is "backups are missing" backups missing
expect "their command works" follow backups "$work/target"
shows "a backup bounds the loss" '^At Risk += up to .* of writes, with the backup$'
item_is "backups are done" backups 'done'
await steppe backup verify
shows "when it was last restored" '^Backup += made .* ago; last restored .* ago$'

expect "the pages say the same" env STEPPE_ADDR="$NOMAD_ADDR" NODE_EXTRA_CA_CERTS="$NOMAD_CACERT" \
  node /src/agent/ui/tests/glance.js "$team" larger.hcl

refused "an unknown item" 'no item "adress"' steppe cluster checklist -dismiss servers -dismiss adress
NOMAD_TOKEN=$team refused "a team cannot dismiss" 'Permission denied' steppe cluster checklist -dismiss servers
item_is "neither has changed anything" servers missing
lacks "a dismissed item has no step" 'token create' steppe cluster checklist -dismiss servers
expect_text "until it is restored" 'token create' steppe cluster checklist -restore servers

expect "the notification's command works" follow notification "http://$gateway:8099/phone"
item_is "a target that nothing has reached does not count" notification missing
python3 /src/tests/integration/programs/post_receiver.py "$gateway" 8099 >posts 2>/dev/null &
disown
await steppe notify test phone
item_is "one that was reached does" notification 'done'

expect "the address's command works" follow address 10.96.0.100
expect_text "an unused one does not count" '10.96.0.100.*unused' eval "$(query operator/checklist '.Items[3].Command')"
must steppe job run -detach - < <(shop_file address=10.96.0.100)
shows "the job has it" '^Address += 10.96.0.100 \(floating\)$'
item_is "so it counts" address 'done'

must steppe operator autopilot set-config -server-stabilization-time 1s
for host in s2 s3; do
  add_host $host
  enroll $host join "$(follow servers 2>/dev/null | grep -om1 'steppe1-server-[^ ]*')"
done
item_is "the servers' command has made three" servers 'done'

NOMAD_TOKEN=$team must steppe job stop -detach shop
shows "who has stopped it" '^Version += 2, stopped by team '
end_test
