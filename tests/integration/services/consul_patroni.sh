#!/usr/bin/env bash
# (long) (host) With no Consul running, Patroni elects a PostgreSQL leader and fails over.
# Needs `patroni` (pip install 'patroni[consul,psycopg2-binary]') and `postgres` in PATH, for the user nobody too.
# They run on the host and the agent in the build root, in network and process namespaces of their own.
if [ $$ != 1 ]; then
  [ "$(id -u)" = 0 ] || { echo "SKIPPED ${0##*/}: namespaces need root"; exit 0; }
  for name in patroni postgres jq; do
    command -v $name >/dev/null || { echo "SKIPPED ${0##*/}: no $name in PATH"; exit 0; }
  done
  exec unshare --net --ipc --pid --fork --kill-child --mount-proc "$0"
fi
cd "$(dirname "$0")/../../.." || exit 1
. tests/integration/lib/agent.sh
export STEPPE_TEST_TRIES=900 no_proxy='*'
ip link set lo up
mount -t tmpfs tmpfs /dev/shm
chown nobody "$work"
postgres_bin=$(dirname "$(realpath "$(command -v postgres)")")
at_end() { [ "$failures" = 0 ] || tail -n 30 "$work"/pg*.log; }
api() { curl -s -m 20 "http://127.0.0.1:8500/v1/$1"; }
ports_of() { api "health/service/db?passing&tag=$1" | jq -r 'map(.Service.Port) | join(" ")'; }
sql() { "$postgres_bin/psql" -h 127.0.0.1 -p "543$1" -U postgres -Atc "$2"; }

start_patroni() {
  cat >"$work/pg$1.yml" <<YML
scope: db
name: pg$1
restapi: {listen: "127.0.0.1:800$1", connect_address: "127.0.0.1:800$1"}
consul: {host: "127.0.0.1:8500", register_service: true, service_check_interval: 1s}
bootstrap:
  dcs: {ttl: 20, loop_wait: 2, retry_timeout: 8}
  initdb: [no-sync]
postgresql:
  listen: 127.0.0.1:543$1
  connect_address: 127.0.0.1:543$1
  bin_dir: $postgres_bin
  data_dir: $work/pg$1
  pgpass: $work/pgpass$1
  parameters: {unix_socket_directories: $work}
  pg_hba: [host all all 127.0.0.1/32 trust, host replication all 127.0.0.1/32 trust]
  authentication: {superuser: {username: postgres}, replication: {username: replicator}}
watchdog: {mode: "off"}
YML
  env -C "$work" HOME="$work" setpriv --reuid nobody --regid nogroup --clear-groups patroni "pg$1.yml" >"$work/pg$1.log" 2>&1 &
  patroni_pids[$1]=$!
}

tools/sdk/sdk run "$bin/steppe" agent -dev >"$work/agent.log" 2>&1 &
until_text "the agent is up" nomad-client api catalog/services || exit
start_patroni 1
start_patroni 2
until_text "Patroni elects a leader" '^pg[12]$' api 'kv/service/db/leader?raw' || exit
first=$(tr -dc 12 <"$work/out")
second=$((3 - first))
until_text "which is listed as the primary" "^543$first\$" ports_of primary
until_text "and the other as a replica" "^543$second\$" ports_of replica || exit
expect "the primary takes a row" sql "$first" "create table notes as select 'before' as word"
until_text "the replica has it" '^before$' sql $second 'select * from notes'

kill -KILL "${patroni_pids[first]}" "$(head -n 1 "$work/pg$first/postmaster.pid")"
until_text "the leader is killed, and the replica takes its lock" "^pg$second\$" api 'kv/service/db/leader?raw' || exit
until_text "it is the only primary" "^543$second\$" ports_of primary
until_text "takes writes" '^INSERT' sql $second "insert into notes values ('after')"
expect_text "and has both rows" '^2$' sql $second 'select count(*) from notes'
end_test
