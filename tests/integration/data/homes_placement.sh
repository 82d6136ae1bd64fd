#!/usr/bin/env bash
# Commands say what ties a job to its node; two writers meet; other work makes room; an unchanged host path ties nothing.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
server_settings=$short_heartbeats client_settings='memory_total_mb = 1000'
form_cluster s1 c1 c2
said() { cat "$work/must.out"; }

close_node s1
close_node c2
memory=500 keeper db "$(named_volume uploads)"
expect_text "job run says what will tie a job" 'tied to .* by its named volume uploads' said
until_text "a task writes" '^start$' rows_of db
expect_text "job status says to which node" 'db.g.0. +c1 +named volume uploads +waits' steppe job status db
open_node s1
memory=600 keeper busy '' "$(pinned_to s1)"
await runs_on busy s1

keeper worker "$(named_volume uploads)"
until_text "a second writer gets the same volume" '^start start$' rows_of worker
keeper apart "$(named_volume uploads)" "$(pinned_to s1)"
until_text "one that a constraint keeps away is reported" 'data-not-shared: .* on node s1, and .* on node c1' conditions_of apart
must steppe job stop -purge -detach worker apart busy

memory=500 keeper db "$(named_volume uploads)" "$(pinned_to s1)"
expect_text "a version that cannot run at home is warned of" 'db.g.0. has its named volume uploads on node c1, which does not meet' said
must steppe job stop -detach db
until_text "the database is stopped" '^true$' query job/db/allocations 'all(.ClientStatus == "complete")'
close_node s1
memory=600 keeper web ''
await runs_on web c1
memory=500 keeper db "$(named_volume uploads)"
until_text "without room anywhere, its wait is critical" 'waits-for-home: .*memory' conditions_of db
expect "and nothing is evicted" runs_on web c1
open_node s1
await runs_on db c1
expect "with room elsewhere, other work moves there" await runs_on web s1

must steppe node pool apply - <<<'node_pool "other" {}'
refused "a change of pool says what it strands" 'db.g.0. runs in the pool default.* would stay down' \
  steppe cluster member update -node-pool other c1 </dev/null

for host in c1 c2; do must on $host sh -c 'echo 80 >/srv/proxy.conf; echo 0 >/srv/state; sync'; done
must on s1 sh -c 'echo 81 >/srv/proxy.conf'
close_node s1
keeper proxy 'volumes = ["/srv/proxy.conf:/etc/proxy.conf"]'
expect_text "job run says how a host path ties nothing" ':ro.*steppe_cache' said
keeper writer 'volumes = ["/srv/state:/data/rows"]'
await runs_on proxy c1
until_text "a path that its task has changed ties it" '^waits$' query job/writer/homes '.Homes[0].Tie'
expect_text "an unchanged one does not" 'proxy.g.0. +c1 .* moves to a node with the same files' steppe job status proxy

open_node s1
power_off c1
until_text "a node with other content is refused" 'waits-for-home: .*No other node with room has the same files.*:ro' conditions_of proxy
open_node c2
expect "one with the same content takes the job" await runs_on proxy c2
until_text "which has no condition then" '^$' conditions_of proxy
expect "the job that wrote still waits" runs_on writer
end_test
