#!/usr/bin/env bash
# (long) A project of the previous release keeps its job and its data at `up`, and its data at `compose upgrade`.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/previous_release.sh
need_previous_package
must dpkg-deb -x "$previous_package" previous
program[s1]=$work/previous/usr/bin/steppe
steppe() { "${program[s1]}" "$@" </dev/null; }
form_cluster s1

mkdir -p shop/{data,conf}
cd shop || exit 1
echo local | tee data/local >conf/a
cat >compose.yaml <<'YAML'
services:
  app:
    image: busybox:1
    command: sleep 9999
    stop_signal: SIGKILL
    cpus: 0.5
    ports: ["127.0.0.1:8080:80"]
    volumes: [./data:/data, ./conf:/etc/app, named:/named, /srv/shop:/host]
volumes: {named: {}}
YAML
for project in shop collected; do
  must steppe compose up -p $project
  must in_task $project 'for place in data named host; do echo $place >/$place/rows; done'
done
must steppe compose down -p collected
await eval 'steppe system gc; ! steppe job status collected'
first=$(live shop ID)
expect "this release's command deploys to the old cluster" "$bin/steppe" compose up
expect_text "where a new project gets edition 1" 'gets edition 1' "$bin/steppe" compose up -p new
expect "and runs" runs_on new s1
must steppe node eligibility -disable "$(node_id s1)"
refused "the old servers alone stop an upgrade" 'upgrade them first' "$bin/steppe" compose upgrade
must steppe node eligibility -enable "$(node_id s1)"
steppe compose convert >"$work/old.hcl" 2>/dev/null

stop_agent_on s1
program[s1]=$bin/steppe
start_agent_on s1
await in_task shop true
keeps_rows() { expect_text "$1" '^data named host$' in_task "$2" 'echo $(cat /data/* /named/* /host/*)'; }
expect_text "up names the upgrade" 'edition 1.*compose upgrade' steppe compose up
expect_text "and replaces nothing" "^$first 0$" echo "$(live shop ID) $(query job/shop .Version)"
expect "convert prints the same job" diff "$work/old.hcl" <(steppe compose convert 2>/dev/null)
expect_text "a project whose job was collected has its edition too" 'edition 1' steppe compose up -p collected
keeps_rows "and its rows, without local files" collected

expect_text "the upgrade names what was never kept" './conf starts once more' steppe compose upgrade -dry-run
expect "it succeeds" steppe compose upgrade
expect_text "and is recorded" '^2$' query job/shop .Meta.steppe_edition
keeps_rows "the rows stay, and no volume is seeded" shop

must in_task shop 'echo written >/etc/app/b'
must steppe job stop -purge shop
must steppe compose up
keeps_rows "also after the job is purged" shop
expect_text "configuration now keeps what is written" '^local written$' in_task shop 'echo $(cat /etc/app/*)'
must steppe compose up -seed ./data
expect_text "-seed adds the owner's files to the old volume" '^local data$' in_task shop 'echo $(cat /data/*)'
end_test
