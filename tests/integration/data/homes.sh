#!/usr/bin/env bash
# Homes through a purge, a restore, drains and the owner's choices, and the waits that keep two writers apart.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
form_cluster s1 c1
db() { keeper db "$(named_volume notes)"; }
expect_text "a new cluster waits for homes" 'wait-for-homes +on' steppe cluster settings
must steppe operator snapshot save empty.snap

# Two jobs know nothing of each other, so only the node can keep them apart.
close_node s1
on c1 sh -c 'mkdir /srv/shared; ln -s shared /srv/link'
stop_time=3 keeper first 'volumes = ["/srv/shared:/data"]'
until_text "a task writes to a host path" '^start$' rows_of first
must steppe job stop -purge -detach first
until_text "it is stopping" Killing query allocations '.[].TaskStates[]?.Events[].Type'
keeper second 'volumes = ["/srv/link:/data"]'
until_text "another job on that path starts after it" '^start end start$' rows_of second
expect_text "a purged job keeps its home" 'c1 +home +host path /srv/shared' steppe job home list first

db
until_text "a task writes to a named volume" '^start$' rows_of db
must steppe operator snapshot restore empty.snap
keeper busy '' $'constraint {\nattribute = "${node.unique.name}"\nvalue = "s1"\n}'
db
until_text "after a restore that knew no home, it returns to its data" '^start end start$' rows_of db

close_node s1
keeper disk 'volumes = ["local/d:/data"]' 'ephemeral_disk { migrate = true }'
keeper web '' $'update {\ncanary = 1\nmin_healthy_time = "1s"\n}\nmigrate { min_healthy_time = "1s" }'
until_text "a service with canaries is deployed" successful query job/web/deployment .Status
until_text "a task writes to a sticky disk" '^start$' rows_of disk
web=$(live web ID)

expect_text "a drain says what will wait" 'db.g\[0\] stops, and waits for this node' steppe node drain -enable -yes -detach "$(node_id c1)"
until_text "health names the node and the way out" 'waits-for-home: .*c1.*draining.*job home release db c1' conditions_of db
until_text "and why the other node is of no use" 'node .. suits it, but is (ineligible|draining)' conditions_of disk
expect_text "an only instance with canaries runs on without a replacement" "^$web$" live web ID
must steppe system gc
open_node s1
until_text "the sticky disk outlives a collection and follows" '^start end start$' rows_of disk
await runs_on web s1
expect_text "the replacement was healthy before the old one stopped" true query job/web/allocations \
  'sort_by(.CreateIndex) | .[1].DeploymentStatus.Healthy'

must steppe cluster settings wait-for-homes=off
until_text "without the setting it starts elsewhere" '^start$' rows_of db
until_text "and a condition names both copies" 'data-split: .* node s1 .* node c1' conditions_of db
must steppe cluster settings wait-for-homes=on
until_text "the drain ends" false query "node/$(node_id c1)" .Drain
open_node c1

expect_text "a node without a copy cannot be chosen" 'choose one of c1 .*, s1' steppe job home keep db nowhere
must steppe job home keep db c1
until_text "keep takes it back to the first copy" '^start end start end start$' rows_of db
until_text "the choice ends the condition" "^$" conditions_of db
expect_text "the other copy is released" 's1 +released' steppe job home list db

close_node c1
must steppe alloc stop -detach "$(live db ID)"
must steppe job home release db c1
until_text "a released home does not lead to an outdated copy" 'than s1, whose copy .* is outdated' conditions_of db
NOMAD_TOKEN='' expect_text "a choice needs a token" 'Permission denied' api job/db/homes -d '{"Action": "keep", "Node": "s1"}'
end_test
