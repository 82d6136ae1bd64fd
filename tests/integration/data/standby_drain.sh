#!/usr/bin/env bash
# A drain starts from the standby copy, and health offers that copy when the home's disk or files are lost.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
use_cgroups
form_cluster s1 c1 c2
first_pass() { sed -n 's/.*copied while its jobs ran.*sent_bytes=//p' "$work/s1/agent.log" | head -n 1; }

close_node s1
close_node c2
keeper db "$(named_volume pg)" 'meta { steppe_standby_pause = "30s" }'
await runs_on db c1
open_node c2
must in_task db 'head -c 8000000 /dev/urandom >/data/pages'
expect_text "the copy is on one of two other nodes" 'to node c2' steppe job home copy db
must in_task db 'echo later >/data/note'

# Without the copy, the drain would choose the node with most free memory.
close_node c1
memory=200 keeper other ''
await runs_on other c2
open_node s1
must steppe node drain -enable -yes -move-data "$(node_id c1)"
expect "a drain takes the data to the copy's node" runs_on db c2
expect "and sends only what has changed" test "$(first_pass)" -lt 100000
expect_text "the job has that too" '^later' in_task db 'cat /data/note'

await steppe job home copy db
must steppe job stop -detach db
until_text "the job stops" '^true$' query job/db/allocations 'all(.ClientStatus == "complete")'
await is_at_rest db
must on c2 sh -c 'rm /var/lib/steppe/containers/volumes/default/pg/*'
must steppe job start -detach db
until_text "an emptied volume is offered its copy" 'data-missing: .*on node s1 with .steppe job home failover' conditions_of db
expect_text "and does not move, which would hide the loss" 'no longer has the files of db.g\[0\]' \
  not steppe volume move -node c2 pg s1
expect "the failover works beside a node that is up" steppe job home failover -yes db
await runs_on db s1
expect_text "the job has its files again" '^later' in_task db 'cat /data/note'

close_node c2
must steppe node drain -disable "$(node_id c1)"
until_text "the next copy goes to the node that the drain has left" 'to node c1' steppe job home copy db
expect "a failover replaces what the move has left there" steppe job home failover -yes db
await runs_on db c1
expect_text "with the newer files" '^later' in_task db 'cat /data/note'

# No other node can run the first two, and the third's path is taken on the only other one.
keeper tied "$(named_volume tied)" "$(pinned_to c1)"
keeper mixed "$(named_volume mixed)"$'\nvolumes = ["/srv/mixed:/more"]' "$(pinned_to c1)"
close_node s1
keeper taken "$(named_volume taken /more)"$'\nvolumes = ["/srv/taken:/data"]'
keeper free 'volumes = ["/srv/free:/data"]'
for job in tied mixed taken free; do
  await runs_on $job c1
  must steppe job stop -detach $job
done
open_node s1
must on s1 sh -c 'mkdir /srv/taken; echo own >/srv/taken/file'
must steppe container volume remove -node s1 pg
must in_task db 'rm /data/*'
expect "neither stopped jobs nor an emptied volume block a drain" \
  sh -c "timeout 120 $bin/steppe node drain -enable -yes -move-data $(node_id c1) >drain.out 2>&1 || ! cat drain.out"
expect_text "their volumes move, and a path that can" '^4$' grep -cE 'Volume (tied|mixed|taken|/srv/free): moved' drain.out
expect_text "the other paths are named" '^2$' grep -cE 'Volume /srv/(mixed|taken): left behind' drain.out
expect "the running job has moved" runs_on db s1
end_test
