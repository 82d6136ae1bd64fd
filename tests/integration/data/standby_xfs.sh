#!/usr/bin/env bash
# PostgreSQL and SQLite are copied under writers on XFS, and are whole after their node is destroyed.
# shellcheck disable=SC2034 # lib/site.sh reads them
images="postgres sqlite" disk_type=${disk_type:-xfs}
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/postgres.sh

# run_sqlite [GROUP-LINES]: SQLite on the dynamic volume "lite" commits rows through a mapped file, and notes each.
run_sqlite() {
  cat >sqlite.sh <<'SH'
sql() { sqlite3 -cmd '.timeout 20000' -cmd 'pragma mmap_size = 100000000' /data/db "$1" >/dev/null; }
sql 'pragma journal_mode = wal; create table if not exists t (i text, filler blob)'
while :; do
  row=$(date +%s%N)
  sql "insert into t values ('$row', randomblob(3000)); update t set filler = randomblob(3000) where rowid % 50 = 0" &&
    echo "$row" >>/out/sqlite-acknowledged
  sleep 0.05
done
SH
  touch sqlite-acknowledged
  must steppe job run -detach - <<HCL
job "lite" {
  group "g" {
    ${1:-}
    volume "v" {
      type   = "host"
      source = "lite"
      sticky = true
    }
    task "t" {
      driver = "docker"
      volume_mount {
        volume      = "v"
        destination = "/data"
      }
      config {
        image   = "sqlite:3"
        args    = ["sh", "/out/sqlite.sh"]
        volumes = ["$work:/out"]
      }
    }
  }
}
HCL
}
create_volume() {
  must steppe volume create - <<HCL
type      = "host"
name      = "$1"
plugin_id = "mkdir"
node_id   = "$(node_id "$2")"
HCL
}

sqlite_has_more_than() { [ "$(wc -l <sqlite-acknowledged)" -gt "$1" ]; }
# Waits for further commits, and notes all that are acknowledged so far as those that the next copy must have.
note_acknowledged() {
  await has_more_than $(($(wc -l <acknowledged) + 5))
  await sqlite_has_more_than $(($(wc -l <sqlite-acknowledged) + 5))
  sort acknowledged >wanted
  sort sqlite-acknowledged >sqlite-wanted
}

# databases_are_whole WHAT: both pass their own checks, and have the rows of note_acknowledged.
databases_are_whole() {
  await in_task db 'psql -U postgres -c "select 1"'
  expect "$1: PostgreSQL passes pg_amcheck" in_task db 'pg_amcheck -U postgres --install-missing --heapallindexed --parent-check postgres'
  in_task db 'psql -U postgres -Atc "select i from t"' | sort >stored
  expect "$1: it has all $(wc -l <wanted) earlier rows" diff /dev/null <(comm -23 wanted stored)

  expect_text "$1: SQLite passes its integrity check" '^ok' in_task lite 'sqlite3 -cmd ".timeout 20000" /data/db "pragma integrity_check"'
  in_task lite 'sqlite3 -cmd ".timeout 20000" /data/db "select i from t"' | sort >stored
  expect "$1: it has all $(wc -l <sqlite-wanted) earlier rows" diff /dev/null <(comm -23 sqlite-wanted stored)
}

# Both databases run on c1 while copies go to c2. Then c1 is destroyed, and they fail over.
use_cgroups
server_settings=$short_heartbeats form_cluster s1 c1 c2
run_client "${address[c1]},${address[c2]}" 0.02
close_node s1
close_node c2

# The machine that runs the tests may be busy, and the pause is no matter of this test.
patient='meta { steppe_standby_pause = "30s" }'
create_volume lite c1
run_sqlite "$patient"
group_lines=$patient run_database 1
await runs_on db c1
await runs_on lite c1
open_node c2

await has_more_than 0
in_task db 'pgbench -U postgres -i -q postgres && pgbench -U postgres -T 600 -R 100 postgres' >pgbench.log 2>&1 &
await grep -q 'starting vacuum' pgbench.log

for round in 1 2 3; do
  note_acknowledged
  for job in db lite; do
    expect_text "copy $round of $job" "Copied $job.g\[0\] to node c2: sent .*, paused for [1-9][0-9]* ms" steppe job home copy $job
    cat "$work/out"
  done
done
expect_text "the list has the copy's node and age" 'db.g\[0\] +c2 +[0-9]+s' steppe job home list db
until_text "the standby's node has the job's image" 'postgres' steppe container image list -node-id "$(node_id c2)"

power_off c1
rm "$work/c1/disk"
power_off c2
power_on c2
until_text "health offers the failover" 'waits-for-home: .*its copy of .* on node c2 with .steppe job home failover' conditions_of db
await node_is c2 ready

expect_text "without an answer nothing happens" 'is [0-9ms]+ old' not steppe job home failover db </dev/null
for job in db lite; do
  expect_text "$job fails over" "The home of $job.g\[0\] is now node c2" steppe job home failover -yes $job
  await runs_on $job c2
done
databases_are_whole "after the failover"
end_test
