#!/usr/bin/env bash
# (long) A folder still applies, without drift, after its volumes have failed over and after a rebuild on another host.
. /src/tests/integration/lib/restic.sh
server_settings=$short_heartbeats
form_cluster s1 c1
mkdir backups
must on c1 mkdir /srv/own
must steppe volume create - <<<$'type = "host"\nname = "made"\nnode_id = "c1"'
must steppe volume register - <<<$'type = "host"\nname = "own"\nnode_id = "c1"\nhost_path = "/srv/own"'

for name in made own; do
  keeper $name '' "$patient
    update { min_healthy_time = \"0s\" }
    volume \"v\" {
      type   = \"host\"
      source = \"$name\"
    }" $'volume_mount {\nvolume = "v"\ndestination = "/data"\n}'
  await runs_on $name c1
  must in_task $name 'echo kept >>/data/rows'
  until_text "$name is copied" 'to node s1' steppe job home copy $name
done
set_up_backups -no-sample "$work/backups"
must steppe cluster export site

# still_applies HOST
still_applies() {
  for name in made own; do until_text "$name has its rows on $1" kept rows_of $name; done
  expect "the plan is empty" steppe cluster plan site
  expect_text "apply is healthy" 'applied and healthy' steppe cluster apply -timeout 90s site
  must steppe cluster export "on-$1"
  expect_text "an export has each volume once, where it is" "^$1 $1$" bash -c "sed -n 's/^node_id *=//p' on-$1/volumes/* | xargs"
}

power_off c1
await node_is c1 down
for name in made own; do must steppe job home failover -yes $name; done
still_applies s1

must steppe backup run
await is_idle
power_off s1
unset "${!NOMAD_@}"
add_host s5
must rebuild_on s5 -secret secret -old-cluster-is-gone "$work/backups"
eval "$(steppe_on s5 context env)"
talk_to s5
await node_is s5 ready
await node_is s1 down
must steppe backup restore -all
must steppe backup resume
still_applies s5
end_test
