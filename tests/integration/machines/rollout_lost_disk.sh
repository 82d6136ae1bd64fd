#!/usr/bin/env bash
# (long) PostgreSQL on one of three guests survives the loss of that guest's disk during a rollout.
# shellcheck disable=SC2034 # lib/site.sh reads them
images="busybox postgres"
. /src/tests/integration/lib/site_images.sh
site_image first -var version=0.1.0 -disk 1GiB
site_image next -var version=0.1.1
. /src/tests/integration/lib/site_machines.sh
. /src/tests/integration/lib/postgres.sh
export STEPPE_VM_DEADLINE=${STEPPE_VM_DEADLINE:-1800}
server_settings='heartbeat_grace = "1m"'

form_cluster s1
must offer_image postgres 17
run_client "${address[m1]},${address[m2]},${address[m3]}" 2
close_node s1
add_guest m1
joins m1

# An emulated guest needs longer for the pause than the default allows.
group_lines='meta { steppe_standby_pause = "1m" }' \
  run_database 1 "artifact { source = \"http://$gateway:8000/postgres.image\" }" 'load = "postgres.image"'
reaches "the database is placed" m1 live db NodeName
for machine in m2 m3; do add_guest $machine; done
for machine in m2 m3; do joins $machine; done
reaches "the database commits" '^[0-9]{2}' sh -c 'wc -l <acknowledged'

sort acknowledged >wanted
reaches "it has a copy on another guest" 'Copied db.g\[0\] to node m[23]' steppe job home copy db
must steppe image publish "$site_images/next/steppe-0.1.1-amd64.efi"
must steppe rollout start -detach -soak 1s 0.1.1
reaches "the rollout has reached a guest" 'draining|staged|rebooting' steppe rollout status

cut_power m1
rm "$work/m1/disk"
reaches "health offers the copy" 'its copy of .* on node m[23]' conditions_of db
reaches "the database fails over" 'The home of db.g\[0\] is now node m[23]' steppe job home failover -yes db
must steppe cluster member remove -yes m1

reaches "the rollout goes on without that guest" '^Status += (complete|paused|failed|aborted)' steppe rollout status
cat "$work/out"
expect_text "and is complete" '^Status += complete: 2 done' steppe rollout status

reaches "the database commits again" "^$(($(wc -l <acknowledged) + 2))$" sh -c 'seq "$(wc -l <acknowledged)"'
in_task db 'psql -U postgres -Atc "select i from t"' | sort >stored
expect "it has all $(wc -l <wanted) rows from before the copy" diff /dev/null <(comm -23 wanted stored)
expect "and passes pg_amcheck" in_task db 'pg_amcheck -U postgres --install-missing --heapallindexed postgres'
end_test
