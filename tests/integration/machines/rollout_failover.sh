#!/usr/bin/env bash
# (long) PostgreSQL with automatic failover keeps every row through a rollout, and is restored by the restic extension.
# One guest is enough: the host c1 has the standby copy, and could take over while the guest reboots.
# shellcheck disable=SC2034 # lib/site.sh reads it
images="busybox postgres"
. /src/tests/integration/lib/site_images.sh
site_image first -var version=0.1.0 -var restic=true -disk 1GiB
site_image next -var version=0.1.1 -var restic=true
[ $$ = 1 ] || /src/tools/stand_ins/debian.py /cache/stand-ins/restic restic || exit 1
. /src/tests/integration/lib/site_machines.sh
. /src/tests/integration/lib/postgres.sh
export STEPPE_VM_DEADLINE=${STEPPE_VM_DEADLINE:-1800}
mount --bind /cache/stand-ins/restic/usr/bin /usr/local/bin
server_settings='heartbeat_grace = "1m"'
lease_seconds=60

commits_again() { reaches "$1" "^$(($(wc -l <acknowledged) + 2))$" sh -c 'seq "$(wc -l <acknowledged)"'; }
sql() { in_task db "psql -U postgres -Atc '$1'"; }

form_cluster s1 c1
must offer_image postgres 17
run_client "${address[m1]},${address[c1]}" 2
for host in s1 c1; do close_node $host; done

# The guest goes off when it reboots, so that the test decides how long it is away.
add_guest m1 client -no-reboot
joins m1
group_lines=$(meta failover=${lease_seconds}s standby_pause=20s) \
  run_database 1 "artifact { source = \"http://$gateway:8000/postgres.image\" }" 'load = "postgres.image"'
commits_again "the database commits"
open_node c1
reaches "it has a copy on the host" 'Copied db.g\[0\] to node c1' steppe job home copy db
expect_text "to which it would fail over" 'an automatic failover to node c1' steppe health -without m1
commits_again "it has rows that the copy lacks"

must steppe image publish "$site_images/next/steppe-0.1.1-amd64.efi"
must steppe rollout start -detach -soak 1s 0.1.1
reaches "the rollout reboots the guest" '^off$' eval 'is_off m1 && echo off'
reaches "which then counts as down" ' m1 .* down' steppe node status
sleep $lease_seconds
start_machine m1

reaches "the rollout comes to an end" '^Status += (complete|paused|failed|aborted)' steppe rollout status
expect_text "and is complete" '^Status += complete: 1 done' steppe rollout status
commits_again "the database commits again"
has_all_rows "after a reboot that outlasts its lease"
expect_text "it has waited for its machine" '^m1$' live db NodeName

reaches "the new image has its extension" '^restic +[0-9a-f]{12} +mounted' steppe machine extension list -node m1
must steppe job stop -purge client
sort acknowledged >wanted
mkdir backups
must steppe backup setup "$work/backups"
must steppe backup run db
expect_text "the guest has made the backup" ' m1 .* files$' steppe backup list db
expect "and verifies it" steppe backup verify db

must sql 'drop table t'
expect_text "the guest restores it" 'is restored on node m1' steppe backup restore -overwrite db
reaches "the table is back" '^[0-9]+$' sql 'select count(*) from t'
sql 'select i from t' | sort >stored
expect "it has all $(wc -l <wanted) acknowledged rows" diff /dev/null <(comm -23 wanted stored)
expect "and passes pg_amcheck" in_task db 'pg_amcheck -U postgres --install-missing --heapallindexed postgres'
end_test
