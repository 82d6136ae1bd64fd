#!/usr/bin/env bash
# (long) PostgreSQL's volume moves to another node and keeps every row, though each agent is killed on the way.
peer=/cache/stand-ins/postgresql
[ $$ = 1 ] || /src/tools/stand_ins/debian.py $peer postgresql-17 || exit 1
. "$(dirname "$0")/../lib/data.sh"
mount --bind $peer/usr /usr/local # The exec driver's tasks see /usr.
libraries=$(echo /usr/local/lib/*-linux-gnu)
export STEPPE_TEST_TRIES=${STEPPE_TEST_TRIES:-900}
postgres_bin=/usr/local/lib/postgresql/17/bin
sql() { LD_LIBRARY_PATH=$libraries "$postgres_bin/psql" -h "${address[c1]},${address[c2]}" -U postgres -qAtc "$1"; }
digest() { sql "select count(*), md5(string_agg(md5(body), '' order by id)) from rows"; }

form_plain_cluster s1 c1 c2
expect "a volume is created" create_volume pg c1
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
        args    = ["-c", "cd $postgres_bin; [ -d /pg/base ] || ./initdb -k -U postgres --no-locale /pg; exec ./postgres -D /pg -c hba_file=/local/hba -c jit=off -h 0.0.0.0 -k /tmp"]
      }
      env { LD_LIBRARY_PATH = "$libraries" }
      template {
        data        = "host all all $gateway/32 trust"
        destination = "local/hba"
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

size=$(du -sb "$(volume_path pg c1)" | cut -f1)
"$bin/steppe" volume move pg c2 >move.log 2>&1 &
mover=$!
arrived() { du -sB1 c2/data/host_volumes 2>/dev/null | cut -f1 | grep . || echo 0; }
past() { [ "$(arrived)" -gt $((size * $1 / 100)) ]; }
stopped() { ! sql 'select 1' >/dev/null 2>&1; }
# kill_when HOST CONDITION...
kill_when() {
  until "${@:2}"; do
    kill -0 $mover || { bad "the move ended before: ${*:2}"; exit; }
    sleep 0.01
  done
  stop_agent_on "$1" KILL
  ok "$1 is killed with $(($(arrived) >> 20)) of $((size >> 20)) MiB copied (${*:2})"
  start_agent_on "$1"
}
kill_when c1 past 25
kill_when c2 past 50
kill_when s1 past 75
kill_when c2 stopped

expect "the command follows the move to its end" wait $mover
[ "$failures" = 0 ] || { cat move.log; exit; }
until_text "the job runs on the other node" '^c2$' running_on db
until_text "with every row" "^500000.${before#*|}\$" digest
last=$(tail -n 1 acknowledged)
expect_text "and all $last writes that were acknowledged" "^$last\$" sql "select count(*) from acks where id <= $last"
expect "the source is kept" test -s "$(volume_path pg c1)/PG_VERSION"

steppe job stop -detach db >/dev/null
until_text "the database stops" '^complete$' job_states db
expect "its pages have their checksums" "$postgres_bin/pg_checksums" -D "$(volume_path pg c2)"
end_test
