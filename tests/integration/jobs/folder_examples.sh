#!/usr/bin/env bash
# For every job and project of the manual and the tests, a plan after an apply is empty, and a second apply writes nothing.
. "$(dirname "$0")/../lib/container.sh"
. /src/tests/integration/lib/folder.sh
container_end=$(declare -f at_end)
. /src/tests/integration/lib/hub.sh
eval "$container_end"
started+=("$hub_pid")
publish tiny/main/model.safetensors weights
configure 'allow_privileged = true'
echo 'plugin "raw_exec" {
  config { enabled = true }
}' >>agent.hcl
start_with_acls -server -client -data-dir "$data" -bind 127.0.0.1 -config "$work/agent.hcl"

# settles NAME FOLDER FLAG...: the second apply goes through a proxy that refuses every write.
settles() {
  if ! steppe cluster apply -allow-missing-variables "${@:3}" "$2" >applied 2>&1; then
    bad "$1 is applied"
    cat applied
    return
  fi
  expect "$1: the plan is empty" steppe cluster plan "$2"
  expect "$1: a second apply writes nothing" /src/tests/integration/programs/only_reads.py "$port" "$bin/steppe" cluster apply "${@:3}" "$2"
}

# ---- By day and by night, with tasks that run or are paused ----
for hours in '-1 +3' '+6 +10'; do
  read -r from to <<<"$hours"
  schedule=$(printf 'schedule {\ncron {\nstart = "0 %s * * * *"\nend = "0 %s"\ntimezone = "UTC"\n}\n}' \
    "$(date -u -d "$from hours" +%-H)" "$(date -u -d "$to hours" +%-H)")
  mkdir -p hours/jobs
  job_text on-each 'type = "system"' '' "$schedule" >hours/jobs/on-each.nomad.hcl
  job_text rolling '' 'count = 2' "$schedule" >hours/jobs/rolling.nomad.hcl
  settles "jobs with the hours $hours" hours -timeout 40s
done
# New hours are an update in place, which may be healthy before the node has paused its tasks.
until_text "the paused tasks are named" '"rolling" is not awaited on 1 node: a task is paused' steppe cluster apply hours
until_text "their deployment ends" successful job_field rolling/deployment .Status
until_text "and the node still counts as paused" ' paused' steppe job devices rolling
for name in on-each rolling; do steppe job stop -purge -detach $name >/dev/null; done

# ---- The examples. Nothing is placed, since most need images or hardware that are not here ----
expect "the node takes no work" steppe node eligibility -self -disable
/src/tests/integration/programs/example_folders.py /src examples
expect "there are examples" test "$(find examples -mindepth 1 -maxdepth 1 | wc -l)" -ge 45
for folder in examples/*; do
  settles "${folder#*/}" "$folder" -detach
  steppe operator api '/v1/jobs?namespace=*' | jq -r '.[] | "\(.Namespace) \(.ID)"' |
    while read -r space name; do steppe job stop -purge -detach -namespace "$space" "$name" >/dev/null; done
done
end_test
