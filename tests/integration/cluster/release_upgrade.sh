#!/usr/bin/env bash
# A secure cluster of the previous release is upgraded host by host and goes back, under a database that commits rows.
# shellcheck disable=SC2034 # lib/site.sh reads the settings
images='busybox postgres'
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/members.sh
. /src/tests/integration/lib/postgres.sh
. /src/tests/integration/lib/previous_release.sh
. /src/tests/integration/lib/stored_objects.sh
need_previous_package
must dpkg-deb -x "$previous_package" previous
old=$work/previous/usr/bin/steppe new=$bin/steppe

compare() { /src/tests/integration/programs/release_compare.py "$@"; }
for part in commands keys routes; do
  expect "all $part of the previous release exist" compare $part previous "$bin"
done

# The administrator keeps the old command line, unless $cli names another.
steppe() { "${cli:-$old}" "$@"; }
servers_are_healthy() { [ "$(query operator/autopilot/health '.Healthy and .FailureTolerance == 1')" = true ]; }
leads() { [ "$(query status/leader .)" = "${address[$1]}:4647" ]; }
lead() {
  talk_to "$1"
  leads "$1" || await steppe operator raft transfer-leadership -peer-address "${address[$1]}:4647"
  await leads "$1"
}
# switch_to PROGRAM HOST...
switch_to() {
  local host
  for host in "${@:2}"; do
    stop_agent_on "$host"
    program[$host]=$1
    start_agent_on "$host"
    await answers "$host"
    await servers_are_healthy
    must test "/proc/$(agent_on "$host")/exe" -ef "$1"
  done
}
# A rotation makes every agent ask the leader for a certificate.
renew_all() {
  await steppe cluster ca rotate
  until_text "all agents renew $1" 'only the newest' steppe cluster ca retire
}
certificate_serial() { openssl s_client -connect "${address[$1]}:4646" </dev/null 2>/dev/null | openssl x509 -noout -serial; }
other_serial() { certificate_serial "$1" | grep -vF "$2"; }
# runs_work JOB HOST WHAT
runs_work() {
  keeper "$1" "$(named_volume "$1")" "$(pinned_to "$2")"
  until_text "$3" '^start$' rows_of "$1"
}
deployed() { [ "$(query job/db/deployment .Status)" = successful ]; }
database_start() { in_task db 'psql -U postgres -Atc "select pg_postmaster_start_time()"'; }

for host in s1 s2 s3 c1 c2; do program[$host]=$old; done
agent_settings='autopilot { server_stabilization_time = "1s" }'
form_cluster s1 s2 s3 c1
run_database 1 "$(pinned_to c1)"
run_client "${address[c1]}" 0.2
store_objects early
await servers_are_healthy
has_all_rows "before the upgrade"
started=$(database_start)
must test -n "$started"
await deployed
note_stored "deployment/$(query job/db/deployment .ID)"
await read_objects old.json

switch_to "$new" s2 c1
lead s2
await read_objects new.json
expect "a new leader reads the ${#stored_paths[@]} stored objects unchanged" compare objects old.json new.json

lead s1
cli=$new runs_work ahead c1 "a new client and command line run work under an old leader"
renew_all "under an old leader"
has_all_rows "with mixed servers"

switch_to "$new" s3 s1
join_hosts c2
runs_work behind c2 "an old agent joins new servers and runs work"
serial=$(certificate_serial c2)
renew_all "under new servers"
until_text "the old agent serves its new certificate" '^serial=' other_serial c2 "$serial"
version=2 keeper behind "$(named_volume behind)" "$(pinned_to c2)"
until_text "and updates a job" '^start end start$' rows_of behind
has_all_rows "after the upgrade"
expect "the database was not restarted" test "$(database_start)" = "$started"

# From here on the old release has to take over rows and tasks that the new one has made.
first=$(live db ID)
cli=$new run_database 2 "$(pinned_to c1)"
cli=$new store_objects late
await replaced db "$first"
has_all_rows "after an update of its job"
started=$(database_start)
must test -n "$started"
await read_objects new.json
must steppe operator snapshot save new.snapshot
expect_text "the old release opens a new server's snapshot" 'Variable +2' steppe operator snapshot inspect new.snapshot

switch_to "$old" c1 s1 s2 s3
await read_objects old.json
expect "old servers read the ${#stored_paths[@]} stored objects unchanged" compare objects old.json new.json
runs_work back c1 "the cluster takes work after going back"
has_all_rows "after going back"
expect "the database was not restarted by that either" test "$(database_start)" = "$started"
for job in early late ahead; do expect_text "nor was the job $job" '^start$' rows_of $job; done
end_test
