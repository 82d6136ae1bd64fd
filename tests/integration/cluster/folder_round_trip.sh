#!/usr/bin/env bash
# A cluster with one of everything is exported without its secrets, and the folder makes a blank cluster the same.
[ $$ = 1 ] || /src/tools/stand_ins/debian.py /tmp/acme caddy || exit 1
. /src/tests/integration/lib/redfish.sh
. /src/tests/integration/lib/restic.sh
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/stored_objects.sh
. /src/tests/integration/lib/one_of_everything.sh
cluster() { steppe cluster "$@" 2>&1 | tee -a printed; }
edit() { sed -i "$1" "first/${2:-cluster.hcl}"; }

: >fault
python3 /src/tests/integration/programs/faulty_s3.py "$gateway" 8333 >s3.log 2>&1 &
python3 /src/tests/integration/programs/post_receiver.py "$gateway" 9000 >posts 2>receiver.log &
disown -a
mkdir bmc
start_controller bmc
for listener in 8333 9000; do await bash -c ": </dev/tcp/$gateway/$listener"; done
use_stand_in_docker

form_cluster s1
must steppe namespace apply steppe
push_caddy
for part in settings access safety workloads machines; do "declare_$part"; done

expect_text "the export names what it leaves out" 'headers, template and target_ca' cluster export first
expect_text "durations are as people write them" '^  interval = "30d"$' cat first/cluster.hcl
no_match "defaults are left out" -E 'prune_interval|binpack' first/cluster.hcl
expect "the files are formatted" steppe fmt -check first/cluster.hcl first/{namespaces,quotas,volumes}/*.hcl
expect "the plan against it is empty" cluster plan first
expect_text "and lists the missing variables" 'namespace.steppe notify/phone url=' cluster plan first

cp -r first changed
sed -i 's/keep_monthly .*/keep_monthly = 1/; s/max_token_ttl *= "1d"/max_token_ttl = "2h"/' changed/cluster.hcl
sed -i 's/= 7/= 8/' changed/profiles/shop.hcl
expect_text "what keeps its secret changes without the variables" '^Changed profile' cluster apply -detach changed
expect "as declared" cluster plan changed

# The host is replaced by a blank one. The backup target stays.
until_text "the cluster is backed up" '^true$' \
  query operator/backup '.Repositories[] | select(.JobID == "") | .Activity == "" and .CheckedAt > "1"'
stop_agent_on s1 # The store serves one connection at a time, and would wait for a silent one.
power_off s1
rm -r s1
unset NOMAD_ADDR NOMAD_TOKEN NOMAD_CACERT
form_cluster s1
refused "a blank cluster needs the backups' secret" 'must name their secret.*steppe backup rebuild' cluster apply first
edit '/^backup {/a secret = variable("backup", "secret")'
refused "and the ingress's image" 'lacks the image steppe.internal/caddy:1' cluster apply first
must steppe namespace apply steppe
must steppe container image push -namespace steppe caddy:1
refused "and the variables" 'namespace.steppe backup access_key_id=' cluster apply first
put_secrets

must steppe var patch -namespace steppe backup "secret=steppe-backup-$(printf %064d 1)"
refused "another cluster's backups stop the plan" 's3://backups/first.*steppe backup rebuild.*wrong password' cluster plan first
must steppe var patch -namespace steppe backup secret=@secret
expect_text "with their secret it lists the harm" 'take-over-target:s3://backups/first' cluster plan first
refused "which stops apply" 'take-over-target' cluster apply first
expect_text "before any job" '^0$' query 'jobs?namespace=*' length
expect_text "or volume" '^0$' query 'volumes?type=host&namespace=*' length
AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b \
  must steppe backup setup -yes -detach -secret secret -s3-endpoint "http://$gateway:8333" s3://backups/first
refused "also if this cluster has their secret" 'backups that this cluster has not made' cluster apply first
must steppe backup disable

edit s,backups/first,backups/second,
refused "an apply turns no setting off" 'turn-off-protection:pin-images' cluster apply first
expect "with consent and a target of its own, it is applied and healthy" cluster apply -yes first
expect_text "the backups have the named secret" "$(<secret)" steppe backup setup -detach
expect "the plan is empty" cluster plan first
must cluster export second
expect "the export is the same" diff -r -I '^secret = ' first second
expect_text "the job has its grant" '^db-sesame$' in_task web 'cat /secrets/password'

# Secrets that change.
must steppe var patch -namespace steppe notify/phone "url=http://$gateway:9000/new-sesame"
must steppe var patch -namespace steppe profile/shop file_etc_steppe_key_content=new-sesame
expect_text "changed variables are drift" '0 to create, 2 to change' cluster plan first
must cluster apply -detach first
edit '/^notify "phone"/a headers = { Priority = "high" }'
expect_text "so is a key that the API does not show" '^Changed notification "phone"' cluster apply -detach first
edit '/^headers = /d; /keep_monthly/d; /retain/d'
expect_text "without that key it is written again, and omitted retention is no change" '0 to create, 1 to change' cluster apply -detach first
must steppe notify test phone
expect "the webhook has both" grep -qi 'new-sesame.*"Priority": "high"' posts
edit '/^notify "phone"/a headers = ""'
must cluster apply -detach first
must steppe notify test phone
lacks "an empty key clears" Priority tail -n 1 posts

# Changes.
edit 's/== green/== yellow/; s/= 321/= 322/; /memory_oversubscription/d; /pin_images/d; s/"1500MiB"/true/; /^  \(pin\|system\) /d; s/a role/staff/'
edit 's/0750/0755/; s/"s1"/"elsewhere"/' volumes/shop.data.hcl
edit 's/$/\r/' policies/shop.hcl
expect_text "each edit that means something is one change" '0 to create, 6 to change' cluster plan first
expect "they are applied" cluster apply -detach first
expect "as declared" cluster plan first
expect_text "an omitted setting stays" '^pin-images +off' steppe cluster settings

# Release 0.3.0 has exported four settings that are gone.
cp -r first earlier
edit '/^settings {/a task_schedules = "on"\nproject_verdicts = "off"' ../earlier/cluster.hcl
expect "they are no drift" cluster plan earlier
expect_text "one that is off is named" 'project_verdicts is always on now' cluster plan earlier
edit 's/^  kept_pulls .*/kept_pulls = "3GiB"/' ../earlier/cluster.hcl
expect "a folder with them applies" cluster apply -detach earlier
expect_text "its other settings" '^kept-pulls +3GiB' steppe cluster settings

# refuses NAME PATTERN FILE TEXT: plans a folder with that one file.
refuses() {
  rm -rf wrong
  install -D /dev/stdin "wrong/$3" <<<"$4"
  refused "$1" "$2" cluster plan wrong
}
refuses "an unknown setting" 'cluster.hcl:1: .*unknown key pin_image:' cluster.hcl 'settings { pin_image = true }'
refuses "an image that is not published" 'lacks the image 1.10' cluster.hcl 'netboot { images = [1.10] }'
refuses "a policy without rules" 'policies/a.hcl is missing' cluster.hcl 'policy "a" {}'
refuses "wrong rules" 'policies/a.hcl' policies/a.hcl 'nodes { policy = "read" }'
refuses "a node that is not there" 'Join that node' volumes/a.hcl $'type = "host"\nname = "a"\nnode_id = "nowhere"'
refuses "a variable whose value would be shown" 'the API would show' profiles/a.hcl \
  $'profile "a" {}\nkernel { sysctl = { "kernel.domainname" = variable("backup", "access_key_id") } }'
mkdir elsewhere
echo 'ingress { node = "nope" }' >elsewhere/cluster.hcl
expect_text "an ingress's unknown node is noted" 'no node has the name "nope"' cluster plan elsewhere

# Pruning.
mkdir rest
{ head -n 3 first/cluster.hcl; echo 'connect { bind_names = true }'; } >rest/cluster.hcl
NOMAD_TOKEN=$(steppe acl token create -type management -ttl 1h -t '{{.SecretID}}') \
  expect_text "a token that may come from a login keeps the logins" 'stays: your token expires' cluster plan -prune rest
expect "all else is pruned" cluster apply -prune -accept prune-most -detach rest
must cluster export third
expect_text "except backups and settings" '^autopilot backup connect connect_name folder public_addresses scheduler settings snapshot_schedule$' \
  bash -c "grep -o '^[a-z_]*' third/cluster.hcl | grep -vx job | sort | xargs"
for kept in namespaces quotas profiles; do expect "and $kept" diff -r second/$kept third/$kept; done
expect "and volumes" ls third/volumes/{shop.data,srv}.hcl

no_match "no secret was exported or printed" -rE 'sesame|steppe-backup-[0-9a-f]' first second third printed
end_test
