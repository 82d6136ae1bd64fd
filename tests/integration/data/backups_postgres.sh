#!/usr/bin/env bash
# (long) (host) PostgreSQL's volume moves to another node and keeps every row, though each agent is killed on the way.
peers=postgres
. "$(dirname "$0")/../lib/data_peers.sh"
export STEPPE_TEST_TRIES=${STEPPE_TEST_TRIES:-900}
postgres_bin=$(dirname "$(realpath "$(command -v postgres)")")
sql() { "$postgres_bin/psql" -h 127.0.0.1 -U postgres -qAtc "$1"; }
digest() { sql "select count(*), md5(string_agg(md5(body), '' order by id)) from rows"; }

start_cluster
expect "a volume is created" create_volume pg 2
cat >db.hcl <<HCL
job "db" {
  group "g" {
    volume "pg" {
      type   = "host"
      source = "pg"
    }
    task "postgres" {
      driver       = "exec"
      kill_timeout = "30s"
      config {
        command = "/bin/sh"
        args    = ["-c", "cd $postgres_bin; [ -d /pg/base ] || ./initdb -k -U postgres --no-locale /pg; exec ./postgres -D /pg -h 127.0.0.1 -k /tmp"]
      }
      volume_mount {
        volume      = "pg"
        destination = "/pg"
      }
      resources { memory = 768 }
    }
  }
}
HCL
expect "the job is accepted" steppe job run -detach db.hcl
until_text "PostgreSQL answers" '^1$' sql 'select 1' || { steppe log search; exit; }
expect "it gets rows" sql 'create table acks (id int); create table rows as select id, repeat(md5(id::text), 10) body from generate_series(1, 500000) id'
before=$(digest)

# Writes until the move stops the database.
for ((id = 1; ; id++)); do sql "insert into acks values ($id) returning id" || break; done >acknowledged 2>/dev/null &
until_text "a client is writing" '^5$' cat acknowledged
expect_text "an export notices the writer" 'changed while it was read' steppe volume export pg live.tar

size=$(du -sb "$(volume_path pg 2)" | cut -f1)
"$bin/steppe" volume move pg client-3 >move.log 2>&1 &
mover=$!
arrived() { du -sB1 client3/host_volumes 2>/dev/null | cut -f1 | grep . || echo 0; }
past() { [ "$(arrived)" -gt $((size * $1 / 100)) ]; }
stopped() { ! sql 'select 1' >/dev/null 2>&1; }
# kill_when NAME CONDITION...
kill_when() {
  until "${@:2}"; do
    kill -0 $mover || { bad "the move ended before: ${*:2}"; exit; }
    sleep 0.01
  done
  end KILL "$1"
  ok "$1 is killed with $(($(arrived) >> 20)) of $((size >> 20)) MiB copied (${*:2})"
  start "$1"
}
kill_when client2 past 25
kill_when client3 past 50
kill_when server1 past 75
kill_when client3 stopped

expect "the command follows the move to its end" wait $mover
[ "$failures" = 0 ] || { cat move.log; exit; }
until_text "the job runs on the other node" '^client-3$' running_on db
until_text "with every row" "^500000.${before#*|}\$" digest
last=$(tail -n 1 acknowledged)
expect_text "and all $last writes that were acknowledged" "^$last\$" sql "select count(*) from acks where id <= $last"
expect "the source is kept" test -s "$(volume_path pg 2)/PG_VERSION"

steppe job stop -detach db >/dev/null
until_text "the database stops" '^complete$' job_states db
expect "its pages have their checksums" "$postgres_bin/pg_checksums" -D "$(volume_path pg 3)"
end_test
