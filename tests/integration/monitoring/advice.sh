#!/usr/bin/env bash
# The advice about jobs and volumes works as it is printed and by its button, whatever the names, and ends its condition.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
. /src/tests/integration/lib/advice.sh
form_cluster s1
must steppe namespace apply red
export NOMAD_NAMESPACE=red
idle=$(container 'trap exit TERM; sleep 600 & wait')
odd="-r&d'\$(id)"

# odd_job NAME ...: as submit, with the id $odd-NAME, the task $task and the lines $in_job.
odd_job() {
  local text
  job_file job docker "${@:2}"
  text=$(tail -n +2 job.hcl)
  must steppe job run -detach - <<<"job \"$odd-$1\" {
    ${in_job:-}
    ${text/task \"t\"/task \"${task:-t}\"}"
}
about() { echo "job $odd-$1 in red"; }

printf 'type = "host"\nname = "ledger"\ncapacity_min = "8MiB"\n' >ledger.hcl
must steppe volume create ledger.hcl
submit db docker "$(container 'dd if=/dev/zero of=/data/rows bs=4k; sleep 600')" \
  $'volume_mount {\nvolume = "v"\ndestination = "/data"\n}' $'volume "v" {\ntype = "host"\nsource = "ledger"\n}'
must steppe notify set -type webhook -in-namespace red -job db -kind volume-full team "http://$gateway:8099/"

# shellcheck disable=SC2016 # no shell may expand these
names=('web server' 't; touch ran' '-f' 'a`touch ran`  $(touch ran)')
for i in "${!names[@]}"; do task=${names[i]} odd_job "fails$i" "$(container 'echo the-reason >&2; exit 3')"; done
odd_job variable "$idle" "$(template '{{ (nomadVar "shop/db").password }}')"
in_job=$'type = "batch"\nperiodic {\ncrons = ["* * * * * * *"]\nprohibit_overlap = true\n}' odd_job hangs "$idle"
for way in pasted pressed; do
  odd_job "forbidden-$way" "$idle"$'\ncap_add = ["net_admin"]'
  odd_job "once-$way" "$(container 'mkdir /local/ran || exit 1; trap exit TERM; sleep 600 & wait')" '' 'update { max_parallel = 0 }'
done
unset NOMAD_NAMESPACE

for i in "${!names[@]}"; do
  await step task-failing "$(about "fails$i")" 'alloc logs'
  expect_text "the output of the task ${names[i]}" '^the-reason$' pasted task-failing "$(about "fails$i")" 'alloc logs'
done
expect "no part of a name has run" test ! -e ran

ends_when pasted access-denied "$(about variable)" 'job grant'
ends_when pasted task-waiting "$(about variable)" 'var put' KEY=VALUE password=x

await step runs-skipped "$(about hangs)" 'job stop'
run=$(jq -r '.Command.Args[-1]' await.out)
expect "runs-skipped: job stop is pasted" pasted runs-skipped "$(about hangs)" 'job stop'
lacks "and that run's condition ends" "$run" query 'conditions?namespace=*&pending=true' '.Conditions[] | select(.Kind == "runs-skipped").Cause'

for way in pasted pressed; do
  await steppe job restart -namespace red -rolling -detach -- "$odd-once-$way"
  ends_when $way restart-failed "$(about "once-$way")" 'job restart -cancel'
done

sed s/ledger/spare/ ledger.hcl >spare.hcl
NOMAD_NAMESPACE=red odd_job homeless "$idle" '' $'volume "v" {\ntype = "host"\nsource = "spare"\n}'
ends_when pasted unplaced "$(about homeless)" 'volume create' FILE spare.hcl

submit web docker "$idle" '' 'update { min_healthy_time = "0s" }'
until_text "a first version is deployed" successful query job/web/deployment .Status
submit web docker "$idle" 'env { EDITION = 2 }' $'update {\ncanary = 1\nmin_healthy_time = "0s"\n}'
await runs_on web s1 s1
must steppe deployment fail -detach "$(query job/web/deployment .ID)"
ends_when pasted deployment-failed 'job web' 'job revert' VERSION 0

team=$(token_with team 'namespace "red" { policy = "read" }')
others=$(token_with others $'namespace "default" { policy = "read" }\nnode { policy = "read" }')
until_text "a team sees its full volume with its job" volume-full steppe health -token "$team" -job db
expect_text "the administrator sees it with its node" 'Volume ledger has used' steppe node status s1
expect_text "another team does not" '^Nothing needs attention' steppe health -token "$others"

# Only the full volume can have been sent to the team's target, which has no receiver yet.
await step notification-failing cluster 'notify test'
for way in pasted pressed; do
  expect_text "notification-failing: notify test is $way" refused $way notification-failing cluster 'notify test'
done
python3 -uc 'import http.server, sys
class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.send_response(204)
        self.end_headers()
http.server.socketserver.TCPServer((sys.argv[1], 8099), Receiver).serve_forever()' $gateway >posts 2>/dev/null &
disown
until_text "the team's target gets the command's arguments" '"Args":\["volume","create","-namespace","red"' cat posts
until_text "and the target's condition ends" '^false$' condition notification-failing cluster

sed -i s/8MiB/64MiB/ ledger.hcl
expect_text "volume-full: volume create is pasted" 'ready|CAP_SYS_RESOURCE' pasted volume-full 'volume ledger in red' 'volume create' FILE ledger.hcl
if grep -q CAP_SYS_RESOURCE out; then
  echo "SKIPPED advice.sh: a volume grows only with CAP_SYS_RESOURCE, so its files are deleted instead"
  must steppe alloc exec -namespace red -i=false -t=false -job db rm /data/rows
fi
until_text "and the condition ends" '^false$' condition volume-full 'volume ledger in red'

stop_agent_on s1
sed -i 's/endpoint = ""/&\nallow_caps = ["all"]/' s1/config/site.hcl
start_agent_on s1
for way in pasted pressed; do
  await step task-failing "$(about "forbidden-$way")" 'job eval'
  expect "task-failing: job eval is $way" $way task-failing "$(about "forbidden-$way")" 'job eval'
  # The condition itself lasts until the task has run for a minute.
  until_text "and the task runs" ' run +running' steppe job allocs -namespace red -- "$odd-forbidden-$way"
done
end_test
