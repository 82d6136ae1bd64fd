#!/usr/bin/env bash
# On an edge node an update waits for a task's lock, and a version that fails without servers is taken back.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/releases.sh
job_type=system
form_cluster s1
close_node s1
client_settings='edge = true
  edge_ping_interval = "2s"' join_hosts c1

for name in one two three; do publish $name; done
must release one

hold_lock
must release two -detach
until_text "the status says who holds the lock" 'c1, allocation .*update lock \(mixing\)' steppe job status app
expect "the download has gone on" grep 'GET /two' files.log
expect_text "the update waits" '^one$' starts
rm holding
until_text "it goes on when the lock is free" '^one two$' starts
await deployed

hold_lock
must release three -detach
until_text "the status names the override" 'steppe.ignore_update_locks=true' steppe job status app
must steppe node meta apply -node-id "$(node_id c1)" steppe.ignore_update_locks=true
until_text "an operator overrides the lock" '^one two three$' starts
rm holding
await deployed

publish bad 'until [ -e /log/crash ]; do sleep 0.1; done; exit 1'
healthy_after=4m must release bad -detach
await grep bad log/starts
sleep 1
must steppe system gc
sleep 1
cut_link c1
touch log/crash
until_text "without servers, the node goes back" 'bad three$' starts
sleep 1
power_off c1
boot_host c1
cut_link c1
start_agent_on c1
until_text "and stays there after a power cut" 'bad three three$' starts

restore_link c1
until_text "the servers revert the job when they hear of it" '^4$' live app JobVersion
await deployed
until_text "one task runs" '^1$' on c1 pgrep -cf '^sh /local/'
end_test
