#!/usr/bin/env bash
# PostgreSQL under a committing client keeps every acknowledged row through updates, stops, outages and a move.
# shellcheck disable=SC2034 # lib/site.sh reads it
images=postgres
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/postgres.sh
server_settings=$short_heartbeats form_cluster s1 c1
run_client "${address[c1]},${address[s1]}" 0.1

alloc=none
# survives WHAT HOST: a new allocation runs there, with all rows.
survives() {
  await replaced db "$alloc"
  alloc=$(live db ID)
  has_all_rows "$1"
  expect "$1: it runs on $2" runs_on db "$2"
}
# is_kept WHAT: the same allocation runs again, with all rows.
is_kept() {
  until_text "$1: its allocation is kept" "^$alloc\$" live db ID
  has_all_rows "$1"
}

close_node s1
run_database 1
survives "the first start" c1
open_node s1

run_database 2
survives "an update" c1
expect_text "the wait for the old server is an event" 'Waiting for the previous allocation' events_of db

must steppe alloc stop -detach "$alloc"
survives "alloc stop" c1

must steppe job stop -detach db
run_database 2
survives "stop and run" c1

cut_link c1
until_text "without a link it waits" 'waits-for-home: .* node c1, .*named volume pgdata.*job home release db c1' conditions_of db
restore_link c1
is_kept "a cut link"

power_off c1
await node_is c1 down
must steppe system gc
power_on c1
survives "a long reboot" c1

expect "the node is drained with its data" timeout 200 "$bin/steppe" node drain -enable -yes -move-data "$(node_id c1)"
survives "drain -move-data" s1
expect_text "its home has moved" 's1 +home +named volume pgdata' steppe job home list db
lacks "no start has failed" 'Driver Failure|Setup Failure' events_of db
end_test
