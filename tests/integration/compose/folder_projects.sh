#!/usr/bin/env bash
# A folder's Compose projects are applied and exported, digests stay pinned, and a conflict in a bind fails an apply.
# shellcheck disable=SC2016 # tasks expand their own variables
. "$(dirname "$0")/../lib/container.sh"
. /src/tests/integration/lib/folder.sh
configure
start_with_acls -server -client -data-dir "$data" -bind 127.0.0.1 -config "$work/agent.hcl"
in_job() { steppe alloc exec -i=false -t=false -namespace "$1" -job "$2" sh -c "$3"; }

# move_tag NOTE: busybox:moving gets a new digest.
move_tag() {
  local type=application/vnd.oci.image.index.v1+json route=http://$mirror/v2/library/busybox/manifests
  curl -fsS -H "Accept: $type" "$route/1" | jq --arg note "$1" '.annotations.note = $note' |
    curl -fsS -X PUT -H "Content-Type: $type" --data-binary @- "$route/moving"
}
digest_of() { job_field "$1" '.TaskGroups[0].Tasks[0].ImagePin.Digest' "$2"; }

mkdir -p site/compose/{team/shop,pages} site/namespaces site/jobs
echo 'name = "team"' >site/namespaces/team.hcl
echo 'folder { name = "site" }' >site/cluster.hcl
cat >site/compose/team/shop/compose.yaml <<'YAML'
services:
  web:
    image: busybox:moving
    command: sleep 900
    stop_signal: SIGKILL
    environment: {WORD: "${WORD}"}
    volumes: [data:/data]
volumes: {data: {}}
YAML
cat >site/compose/pages/compose.yaml <<'YAML'
services:
  web: {image: "busybox:1", command: sleep 900, stop_signal: SIGKILL, profiles: [live], volumes: ["./page.json:/page:ro"]}
YAML
echo first >site/compose/pages/page.json
job_text plain | sed 's/raw_exec/docker/; s/command = /image = "busybox:moving"\ninit = true\n&/' >site/jobs/plain.nomad.hcl
expect "images are pinned" steppe cluster settings pin-images=on
expect "the tag exists" move_tag one

WORD=shell refused "a project without its .env is refused" 'WORD is not set' steppe cluster apply site
cat >>site/cluster.hcl <<'HCL'
job "shop" {
  namespace     = "team"
  secret_inputs = ["WORD"]
}
job "pages" { options = ["-profile=live"] }
HCL
expect "the secret is stored" steppe var put -namespace team steppe/inputs/shop 'WORD=sesame $x "\n'
expect "the projects are applied" steppe cluster apply site
expect "a service has the secret as it is" test "$(in_job team shop 'echo "$WORD"')" = 'sesame $x "\n'
pinned=$(digest_of plain default)
expect "the job has a digest" grep ^sha256: <<<"$pinned"
expect "the tag moves" move_tag two
expect "a service is scaled" steppe job scale -detach -namespace team shop web 2
expect "neither is drift" steppe cluster plan site

expect_text "the export leaves out a project with local files" 'job "pages".*copy its folder' steppe cluster export copy
no_match "whose job may have values of .env" -r pages copy
expect "it has the other Compose file" cmp {site,copy}/compose/team/shop/compose.yaml
no_match "and not its secret" -r sesame copy
expect "its plan is empty" steppe cluster plan -prune copy

expect "the secret changes" steppe var put -force -namespace team steppe/inputs/shop WORD=barley
echo second >site/compose/pages/page.json
second='task "u" {\ndriver = "docker"\nconfig {\nimage = "busybox:1"\ninit = true\nargs = ["sleep", "900"]\n}\n}'
sed -i "s/size = 10/size = 300/; s/^  }/$second\n&/" site/jobs/plain.nomad.hcl
expect "the changes are applied" steppe cluster apply site
said "there are three" '3 to change'
never_said "no secret is printed" 'sesame|barley'
expect_text "the service has the new secret" '^barley$' in_job team shop 'echo "$WORD"'
expect_text "and the other the new file" '^second$' in_job default pages 'cat /page'
expect_text "the job keeps its digest" "^$pinned$" digest_of plain default
expect_text "its new image gets one" '^sha256:' job_field plain '.TaskGroups[0].Tasks[1].ImagePin.Digest'
expect_text "the project keeps its digest" "^$pinned$" digest_of shop team
expect_text "with its count" '^2$' job_field shop '.TaskGroups[0].Count' team

cp -r site edited
mv edited/compose/pages/compose.{yaml,yam}
head -n 1 site/cluster.hcl >edited/cluster.hcl
rm -r edited/compose/team
refused "a misnamed Compose file prunes nothing" 'compose.yam: its folder is no project' steppe cluster apply -prune edited
rm -r edited/compose
expect_text "a plan names the data of a pruned project" 'leaves its data behind: named volume shop_data' \
  steppe cluster plan -prune edited

# ---- A conflict ----
mkdir -p site/compose/news/www
echo light | tee site/compose/news/www/{settings,index} >/dev/null
cat >site/compose/news/compose.yaml <<'YAML'
services:
  web: {image: "busybox:1", command: sleep 900, stop_signal: SIGKILL, volumes: ["./www:/www"]}
YAML
expect "a project with a writable bind is applied" steppe cluster apply site
expect "its service changes a file" in_job default news 'echo seen >>/www/settings'
echo dark | tee site/compose/news/www/{settings,index} >/dev/null
refused "a change of that file fails the apply" 'bind ./www has none of its changed files' steppe cluster apply site
exits "and is drift" 2 steppe cluster plan site
expect_text "and a condition" bind-conflict steppe health
echo 'job "news" { options = ["-overwrite=./www"] }' >>site/cluster.hcl
expect "the owner decides" steppe cluster apply site
expect_text "the files arrive" '^dark$' in_job default news 'cat /www/index'
expect "and the flag is no drift" steppe cluster plan site
end_test
