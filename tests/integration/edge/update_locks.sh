#!/usr/bin/env bash
# (long) On an edge node, every stop that a version or a setting causes waits for the download and the update lock. `job stop`
# does not, and a new address stops nothing.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/releases.sh
form_cluster s1
close_node s1
client_settings='edge = true
  edge_ping_interval = "2s"' join_hosts c1

status_of_held() { query "allocation/$held" '.DesiredStatus + " " + .ClientStatus'; }
for name in one two; do publish $name; done
must release one

hold_lock
deadlines=$'canary = 1\nauto_promote = true' must release two
until_text "after a promotion the old task waits for its lock" 'c1, allocation .*update lock \(mixing\)' steppe job status app
expect_text "it still runs" '^stop running$' status_of_held
rm holding
until_text "and stops when the lock is free" '^stop complete$' status_of_held

hold_lock
renamed() { job_of "$1" | sed 's/group "g"/group "renamed"/' | steppe job run -detach -; }
deadlines=$'healthy_deadline = "3s"\nprogress_deadline = "40s"' must renamed three
until_text "a renamed group waits for its download" 'c1, allocation .*is not downloaded yet' steppe job status app
until_text "which is a condition" 'download-failing: .*node c1' conditions_of app
publish three
until_text "then it waits for the lock" 'c1, allocation .*update lock' steppe job status app
sleep 4
expect_text "the new group has not started" '^one two$' starts
rm holding
until_text "the wait has used up no deadline" '^successful$' query job/app/deployment .Status
expect_text "one task has followed the other" '^one two three$' starts

publish web 'mkdir -p /www; echo hello >/www/index.html; httpd -p 80 -h /www'
must steppe var put nomad/jobs/app level=1
web_job() {
  job_of web | sed -e 's/^    restart {/network {\nport "http" { to = 80 }\n}\nservice {\nname = "web"\nport = "http"\n}\n&/' \
    -e 's/^        args .*/&\nports = ["http"]/' \
    -e 's|^      resources .*|&\ntemplate {\ndata = "{{ with nomadVar \\"nomad/jobs/app\\" }}{{ .level }}{{ end }}"\ndestination = "local/level"\nsplay = "0s"\n}|'
}
web_job | must steppe job run -
hold_lock
must steppe var put -force nomad/jobs/app level=2
until_text "a restart by change_mode waits for the lock" 'The restart waits: .*mixing' events_of app
expect_text "the task goes on" 'three web$' starts

port=$(query "allocation/$held" '.AllocatedResources.Shared.Ports[0].Value')
set_address c1 "${gateway%.*}.77"
until_text "a port follows the node's address" '^hello$' curl -sm 2 "http://${address[c1]}:$port/"
until_text "so does its service" "${address[c1]}" steppe service info web
expect_text "the allocation stays" '^run running$' status_of_held
stop_agent_on c1
start_agent_on c1
await in_task app true
expect_text "a new agent lets the task go on too" 'three web$' starts
rm holding
until_text "the restart follows when the lock is free" 'three web web$' starts

await in_task app true
hold_lock
deadlines=$'canary = 1\nauto_promote = true' web_job | sed 's/memory = 64/memory = 65/' | must steppe job run -
until_text "another stop waits" '^stop running$' status_of_held
must steppe job stop -detach app
until_text "job stop does not wait for the lock" '^stop complete$' status_of_held
rm holding
end_test
