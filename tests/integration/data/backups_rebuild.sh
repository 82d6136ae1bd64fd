#!/usr/bin/env bash
# (long) All hosts are destroyed, and the cluster is rebuilt from S3 with PostgreSQL's and SQLite's data. Plain restic reads it too.
# shellcheck disable=SC2034 # the libraries read them
images="busybox postgres" with_s3=1
. "$(dirname "$0")/../lib/restic.sh"
. /src/tests/integration/lib/postgres.sh
start_s3
target=(-s3-endpoint "$s3_endpoint" s3://backups/home)
restic_target=s3:$s3_endpoint/backups/home
objects() { s3 'backups?list-type=2' | grep -oE '<(Key|ETag)>[^<]*'; }
server_settings=$short_heartbeats
form_cluster s1 s2 s3 c1
must steppe var put kept word=sesame

run_client "${address[c1]}" 0.05
for host in s1 s2 s3; do close_node $host; done
group_lines=$patient run_database 1
printf 'type = "host"\nname = "ledger"\nnode_id = "%s"\n' "$(node_id c1)" >ledger.hcl
must steppe volume create ledger.hcl
must steppe job run -detach - <<'HCL'
job "ledger" {
  meta { steppe_standby_pause = "30s" }
  group "g" {
    volume "v" {
      type   = "host"
      source = "ledger"
    }
    task "t" {
      driver = "exec"
      config {
        command = "/usr/bin/python3"
        args    = ["local/write.py"]
      }
      volume_mount {
        volume      = "v"
        destination = "/ledger"
      }
      template {
        destination = "local/write.py"
        data        = <<-PY
          import sqlite3, time
          db = sqlite3.connect("/ledger/db", isolation_level=None)
          db.executescript("pragma journal_mode=wal; create table if not exists t (i integer primary key, body)")
          print("found", *db.execute("pragma integrity_check").fetchone(), *db.execute("select count(*) from t").fetchone())
          while True:
              print(db.execute("insert into t (body) values (randomblob(500))").lastrowid, flush=True)
              time.sleep(0.02)
        PY
      }
    }
  }
}
HCL
await runs_on db c1
await runs_on ledger c1
await has_more_than 20
ledger_log() { steppe alloc logs "$(live ledger ID)"; }
# The client's bind of the test's directory is no data.
steppe job inspect client | jq '.Job.Meta = {steppe_backup: "off"}' >client.json
must steppe job run -detach -json client.json

[ -z "${STEPPE_WEED:-}" ] || AWS_SECRET_ACCESS_KEY=wrong expect_text "a wrong key is refused" SignatureDoesNotMatch steppe backup setup "${target[@]}"
expect_text "a missing bucket is refused" 'backups are unchanged.*NoSuchBucket' steppe backup setup -s3-endpoint "$s3_endpoint" s3://absent
set_up_backups "${target[@]}"
expect "no client has the bucket's key" not on c1 grep -rqsF "$AWS_SECRET_ACCESS_KEY" /var/lib/steppe

await is_idle # A leader that dies while it prunes leaves a lock, which keeps backups out until it is stale.
sort acknowledged >wanted
ledger_rows=$(ledger_log | tail -n 1)
must steppe backup run -detach
is_saving() { [ "$(backup_row db .Activity)" = saving ]; }
await is_saving
leader=$(query operator/raft/configuration '.Servers[] | select(.Leader).Node | sub(".global"; "")')
stop_agent_on "$leader" KILL
start_agent_on "$leader"
is_saved() { [ "$(query operator/backup 'all(.Repositories[]; .RequestedAt < "1" and .Error == "")')" = true ]; }
await is_saved
ok "the backups that were asked for end under the next leader"
await is_idle

objects >before
add_host s4
must rebuild_on s4 -secret secret -drill "${target[@]}"
expect_text "a drill lists the backups" ' c1 .* files$' as_root s4 backup list db
expect_text "and makes none" 'backups are paused' as_root s4 backup run
expect "the bucket is as it was" diff before <(objects)
power_off s4

power_off s1 s2 s3 c1
rm -r s1 s2 s3 c1 s4
for host in s1 s2 s3 c1 s4; do unset "host_init[$host]"; done
unset "${!NOMAD_@}"

add_host s5
steppe backup password -secret secret cluster | sed 's/^/steppe-backup-/' >wrong
expect_text "another secret opens nothing" 'wrong password' rebuild_on s5 -secret wrong -old-cluster-is-gone "${target[@]}"
must rebuild_on s5 -secret secret -old-cluster-is-gone "${target[@]}"
eval "$(steppe_on s5 context env)"
talk_to s5
join_hosts c2
expect_text "the cluster's secrets are back" '^sesame$' steppe var get -item word kept
expect "one command restores all data" steppe backup restore -all
cat out
until_text "PostgreSQL runs on a new host" '^(s5|c2)$' live db NodeName
until_text "and answers" '^1$' in_task db 'psql -U postgres -Atc "select 1"'
in_task db 'psql -U postgres -Atc "select i from t"' | sort >stored
expect "it has all $(wc -l <wanted) rows that were acknowledged before the backup" diff /dev/null <(comm -23 wanted stored)
expect "and passes amcheck" in_task db 'PATH=$PATH:$(echo /usr/lib/postgresql/*/bin) pg_amcheck -U postgres --install-missing --heapallindexed postgres'
until_text "SQLite passes its integrity check, on a volume that was created again" '^found ok [0-9]+$' ledger_log
expect "it has all $ledger_rows rows" test "$(ledger_log | head -n 1 | cut -d' ' -f3)" -ge "$ledger_rows"
expect "the rebuilt cluster has written nothing to the bucket" diff before <(objects)

expect "plain restic verifies all data" plain_restic homes/default/db.g.0 check --read-data --no-lock
must plain_restic homes/default/db.g.0 restore --no-lock latest --target plain
expect_text "and restores PostgreSQL's files" '^17$' sh -c 'cat plain/*/PG_VERSION'
must plain_restic cluster restore --no-lock latest --target state
expect "and the cluster's state" steppe operator snapshot inspect state/state.snap

must steppe backup resume
expect "once told to, the cluster makes backups" steppe backup run
expect_text "into the same repository" "$(live db NodeName) .*files" steppe backup list db

alloc=$(live db ID)
run_database 2 'meta {
  steppe_backup_dump = "pg_dump -U postgres --clean --if-exists"
  steppe_backup_load = "until pg_isready -qU postgres; do sleep 1; done; psql -U postgres -v ON_ERROR_STOP=1 --single-transaction"
}'
await replaced db "$alloc"
await in_task db 'psql -U postgres -c "select 1"'
expect "the manual's dump command makes a backup" steppe backup run db
must in_task db 'psql -U postgres -c "delete from t"'
expect "and its load command restores it" steppe backup restore -overwrite db
expect "with every row" diff stored <(in_task db 'psql -U postgres -Atc "select i from t"' | sort)
end_test
