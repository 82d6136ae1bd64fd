#!/usr/bin/env bash
# (long) The advice about nodes, servers and data ends its condition, and a replaced host's name means the new node.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/advice.sh
server_settings=$short_heartbeats
form_cluster s1 c1
members() { query cluster/members 'map(.Name) | sort | join(",")'; }

close_node s1
keeper paused ''
# shellcheck disable=SC2016 # the task's shell expands it
stop_time='$(cat /local/delay || echo 0)' keeper db "$(named_volume files)"
await runs_on db c1
must steppe job stop -detach paused

close_node c1
must steppe alloc stop -detach "$(live db ID)"
ends_when pasted waits-for-home 'job db' 'node eligibility'
await runs_on db c1

must in_task db 'echo 8 >/local/delay'
must steppe node drain -enable -yes -detach c1
ends_when pasted waits-for-home 'job db' 'node drain -disable'
await runs_on db c1

open_node s1
must in_task db 'echo 8 >/local/delay'
must steppe volume move -detach -node c1 files s1
await condition volume-moving 'volume files'
expect_text "a move is shown with its job" volume-moving api 'conditions?job_id=db&pending=true'
ends_when pasted volume-moving 'volume files' 'volume move -cancel'
await runs_on db c1

must steppe cluster settings wait-for-homes=off
close_node c1
must steppe alloc stop -detach "$(live db ID)"
await runs_on db s1
must steppe cluster settings wait-for-homes=on
open_node c1
ends_when pasted data-split 'job db' 'job home keep'
await runs_on db c1

earlier=$(node_id c1)
power_off c1
await step node-down 'node c1' 'cluster member remove c1'
add_host c2
enroll c2 join -name c1 "$(steppe cluster token create -role client -name c1 2>/dev/null | grep -oE '[^ "]{60,}' | head -n 1)"
await node_is c1 ready
now=$(node_id c1)

expect_text "the name means the new node" "^$now$" steppe node status -t '{{.ID}}' c1
for command in 'health -node c1' 'node meta read -node-id c1' 'node drain -disable -yes c1' 'volume status -node c1' \
  'container image list -node-id c1' 'operator debug -node-id c1'; do
  # shellcheck disable=SC2086 # it is a list of words
  expect "also in $command" steppe $command
done
expect_text "and in machine, at another address" 'not an appliance' steppe machine info -node c1
expect_text "and in job home keep" 'earlier node of that name' steppe job home keep db c1

ends_when pasted waits-for-home 'job db' "job home release db ${earlier:0:8}"
until_text "the job starts elsewhere" . live db NodeName
ends_when pasted data-lost 'job db' 'job home accept'
ends_when pasted node-down 'node c1' 'operator api'
expect_text "the advice for the earlier node spares the new member" '^c1,s1$' members

close_node s1
keeper wiki "$(named_volume pages)"
await runs_on wiki c1
join_hosts s2
namesake=/var/lib/steppe/containers/volumes/default/pages
must on s2 sh -c "mkdir -p $namesake; echo other >$namesake/file"
must steppe node drain -enable -yes -detach -move-data c1
await condition volume-move-failed 'volume pages'
must on s2 rm -r $namesake
ends_when pasted volume-move-failed 'volume pages' 'node drain -enable -move-data'
until_text "and so does the drain" '^false$' query nodes 'any(.Drain)'

must on s2 sh -c "fallocate -l $(($(on s2 df --output=avail /srv | tail -n 1) - 50000))K /srv/filler"
await step node-full 'node s2' 'container image prune'
for way in pasted pressed; do expect "node-full: container image prune is $way" $way node-full 'node s2' 'container image prune'; done
expect "node-full: operator api is pasted" pasted node-full 'node s2' 'operator api'
offers_disk() { query "node/$(node_id s2)" '.NodeResources.Disk.DiskMB > 1000'; }
stop_agent_on s2
start_agent_on s2
until_text "a node that starts on a full disk offers little of it" '^false$' offers_disk
must on s2 rm /srv/filler
until_text "and more when there is room again" '^true$' offers_disk
until_text "and the condition ends once the data is deleted" '^false$' condition node-full 'node s2'

close_node s2
open_node c1
keeper blog "$(named_volume posts)"
await runs_on blog c1
power_off c2
join_hosts s3
await condition node-down 'node c1'
expect "the UI says what a dead node holds, and removes it" \
  env STEPPE_ADDR="$NOMAD_ADDR" node /src/agent/ui/tests/remove_node.js "$now" 'blog.g[0] has its named volume posts'
until_text "and the condition ends" '^false$' condition node-down 'node c1'

until_text "three servers vote" '^3$' query operator/raft/configuration '.Servers | map(select(.Voter)) | length'
must steppe cluster member update -name "Ann's rig" s3
power_off s3
await step node-down "node Ann's rig" 'cluster member remove'
ends_when pasted quorum-at-risk cluster 'cluster member remove'
until_text "so does that of its node" '^false$' condition node-down "node Ann's rig"
ends_when pasted two-servers cluster 'cluster member demote s2'

expect_text "the lost members are gone" '^s1,s2$' members
expect_text "and the stopped job is not" '^dead$' query job/paused .Status
end_test
