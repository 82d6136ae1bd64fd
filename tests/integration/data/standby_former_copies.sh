#!/usr/bin/env bash
# The copies that a failover or a move leaves of a batch job's dynamic volume get no writer, and stand in no failover's way.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
use_cgroups
form_cluster s1 c1 c2
close_node s1
volume_on() { query "volumes?type=host&node_id=$(node_id "$1")" ".[] | select(.Name == \"books\").$2"; }
rows_on() { on "$1" cat "$(query "volume/host/$(volume_on "$1" ID)" .HostPath)/rows" | xargs; }
has_drained() { [ "$(query "node/$(node_id "$1")" .Drain)" = false ]; }

must steppe volume create - <<<"$(printf 'type = "host"\nname = "books"\nnode_id = "%s"' "$(node_id c1)")"
job_type='batch' keeper nightly '' \
  $'volume "v" {\ntype = "host"\nsource = "books"\n}\nmeta { steppe_standby_pause = "30s" }' \
  $'volume_mount {\nvolume = "v"\ndestination = "/data"\n}'
await in_task nightly 'grep start /data/rows'
await steppe job home copy books

must steppe job home failover -yes books
await runs_on nightly c2
expect_text "no run starts on the copy that a failover leaves" '^start end$' rows_on c1

must steppe job home keep books c1
until_text "keep takes a running batch job to the chosen copy" '^start end start$' rows_on c1

open_node s1
refused "an outdated copy is not moved" 'this copy is outdated: the volume is on node .*c1' \
  steppe volume move "$(volume_on c2 ID)" s1
must steppe node drain -enable -move-data -yes -detach "$(node_id c2)"
await has_drained c2
expect "nor does a drain make a second volume of it" test -z "$(volume_on s1 ID)"

must steppe volume move "$(volume_on c1 ID)" s1
await runs_on nightly s1
await in_task nightly 'echo moved >>/data/rows'
await steppe job home copy books
expect "a failover replaces the copy that a move has retired" steppe job home failover -yes books
await runs_on nightly c1
expect_text "with the newer files" moved rows_on c1
end_test
