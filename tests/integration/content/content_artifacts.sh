#!/usr/bin/env bash
# `job run` uploads the files and folders that a job names, and refuses those that it must not or that cannot run.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
. /src/tests/integration/lib/content.sh
form_cluster s1 c1
must steppe node eligibility -disable "$(node_id s1)"
mkdir project
cd project || exit 1

program_job app
expect_text "a job file is valid before its program is built" 'validation successful' steppe job validate app.hcl
expect_text "and does not run" 'artifact "./app".*No such file' steppe job run app.hcl
make_program app 1 3
expect_text "a plan uploads nothing" 'successfully allocated' steppe job plan app.hcl
expect_text "so the list is empty" '^No content$' steppe content list
expect_text "a program goes with its job" '^==> Uploaded ./app \(2.9 MiB, sha256:' steppe job run app.hcl
until_text "and runs" '^version 1$' versions_of app
expect_text "an unchanged one is not sent again, also from another folder" '^==> The cluster has ./app' \
  sh -c "cd .. && $bin/steppe job run project/app.hcl"
expect "and the plan has no changes" steppe job plan app.hcl

first=$(query content '.[0].Name')
make_program app 2
must steppe job run app.hcl
until_text "a changed program is a new version" '^version 2$' versions_of app
expect_text "the list says who needs the first" "^$first +artifact .* app +stored" steppe content list
expect_text "and it cannot be removed" 'a version of job app needs it' steppe content remove "$first"
must steppe job revert app 0
until_text "a revert runs the first bytes" '^version 1$' versions_of app

mkdir -p site/bin site/.git shared
make_program site/bin/start 3
echo secret >site/.git/config
echo page >shared/page
ln -s bin/start site/start
ln -s ../shared site/pages
content_job site exec 'command = "local/site/start"' $'artifact {\nsource = "./site"\ndestination = "local/site"\n}'
must steppe job run site.hcl
until_text "a folder is unpacked with its programs and links" '^version 3$' versions_of site
expect_text "a link within the job's folder brings its files, and .git stays here" '^page bin pages start$' \
  in_task site 'cd /local/site; echo $(cat pages/page; ls -A)'
touch site/bin/start
chmod 700 site/bin/start
expect_text "times and owners' modes do not change a folder" '^==> The cluster has ./site' steppe job run site.hcl

echo private >../outside
ln -s ../../outside site/leak
expect_text "a link out of the job's folder is refused" 'site/leak is .*outside.*-upload-outside' steppe job run site.hcl
program_job other ../outside
expect_text "and so is a path" 'lies outside the folder' steppe job run other.hcl
expect_text "unless the flag allows it" '^==> Uploaded ./site' steppe job run -upload-outside site.hcl

cp /bin/busybox app
foreign=arm64 machine='\xb7'
[ "$(uname -m)" = x86_64 ] || foreign=amd64 machine='\x3e'
printf %b "$machine" | dd of=app bs=1 seek=18 conv=notrunc status=none
expect_text "a program for another architecture is named" "built for $foreign, and the nodes of pool default are" \
  steppe job run app.hcl
printf '\xcf\xfa\xed\xfe' >app
expect_text "and so is one for another system" 'a program for macOS' steppe job run app.hcl

make_program app 4
steppe job run -output app.hcl >output.json
expect_text "the API refuses an upload that it lacks" 'has no upload of artifact app' api jobs -d @output.json
jq '.Job.TaskGroups[0].Tasks[0].Artifacts[0].GetterSource = "./app"' output.json >local.json
expect_text "and a path, with a way that works" 'is a file on your machine.*steppe content upload' api jobs -d @local.json
expect_text "which prints the source" "^$(jq -r '.Job.TaskGroups[0].Tasks[0].Artifacts[0].GetterSource' output.json)\$" \
  steppe content upload app
expect_text "that the API then takes" EvalID api jobs -d @output.json

make_program large 5 3
digits=$(sha256sum <large | cut -c 1-64)
head -c 2000000 large | must api "content/upload/$digits?begin=true" -f -X PUT --data-binary @-
before=$(ip -s -j link show to-s1 | jq '.[0].stats64.tx.bytes')
must steppe content upload large
expect "an interrupted upload goes on" test $(($(ip -s -j link show to-s1 | jq '.[0].stats64.tx.bytes') - before)) -lt 1500000

must steppe quota apply - <<<$'name = "small"\nlimit {\nregion = "global"\nregion_limit {\nstorage { content = 2 }\n}\n}'
must steppe namespace apply -quota small team
expect_text "another namespace cannot name the digest" 'namespace team has no upload' \
  api 'jobs?namespace=team' -d "$(jq '.Job.Namespace = "team"' output.json)"
expect_text "an upload past the quota is refused" 'quota "small": content exhausted' steppe content upload -namespace team large
expect "and leaves nothing" test -z "$(uploads_on s1)"
must steppe content upload -namespace team app
expect_text "a smaller one counts toward it" ' 1 / 2$' steppe quota status small

sleep 2 # A server keeps a file for an hour if its row ends before the server has seen the two together.
must steppe content remove "steppe://sha256:$digits/large"
has_file() { files_on s1 | grep -q "$digits"; }
await not has_file
ok "a removed artifact leaves the server's disk"
end_test
