#!/usr/bin/env bash
# A volume that replaces lost data is never backed up, so a restore of the latest backup brings the data back.
. "$(dirname "$0")/../lib/restic.sh"
. /src/tests/integration/lib/advice.sh
mkdir target
server_settings=$short_heartbeats form_cluster s1 c1
close_node s1
for job in wiped released removed; do
  keeper $job "$(named_volume $job)" $'meta {\nsteppe_standby = "off"\nsteppe_standby_pause = "30s"\n}'
done
for job in wiped released removed; do
  await runs_on $job c1
  must in_task $job 'echo precious >/data/note'
done
must steppe job run -detach - <<HCL
job "dumped" {
  meta { steppe_standby = "off" }
  task "g" {
    driver = "docker"
    meta {
      steppe_backup_dump = "cat /data/note"
      steppe_backup_load = "cat >/data/note"
    }
    config {
      image = "busybox:1"
      init  = true
      args  = ["sleep", "9999"]
      $(named_volume dumped)
    }
  }
}
HCL
await runs_on dumped c1
must in_task dumped 'echo precious >/data/note'
keeper both "$(named_volume both)" $'meta {\nsteppe_standby = "24h"\nsteppe_standby_pause = "30s"\n}'
await runs_on both c1
must steppe job run -detach - <<HCL
job "shop" {
  $(meta together=true standby=off standby_pause=30s)
  $(member web 'sleep 9999' '' '' "$(named_volume media)")
  $(member worker 'sleep 9999' '' '' "$(named_volume media; named_volume state /state)")
}
HCL
await in_group shop web 'echo photo >/data/a'
await in_group shop worker 'echo rows >/state/b'
open_node s1
await steppe job home copy both
must in_task both 'echo precious >/data/note'
set_up_backups -no-sample "$work/target"

# comes_back JOB [FLAG]
comes_back() {
  until_text "$1: it is not backed up" 'no backup is made: it has lost its data' steppe backup status "$1"
  expect_text "$1: nor on request" 'no backup is made: it has lost its data' steppe backup run "$1"
  expect "$1: the latest backup is restored" steppe backup restore "${@:2}" "$1"
  until_text "$1: it has the data" '^precious$' in_task "$1" 'cat /data/note'
  expect "$1: and is backed up again" steppe backup run "$1"
}

must steppe job stop -detach wiped
until_text "a job stops" '^complete$' query job/wiped/allocations '.[0].ClientStatus'
must on c1 find "$(query job/wiped/homes '.Homes[0].Copies[0].Data[0].Path')" -mindepth 1 -delete
must steppe job start -detach wiped
comes_back wiped

power_off c1
await node_is c1 down
until_text "health offers a backup before an older copy" 'restore its backup of 2.*, or start it on its copy of 2' conditions_of both
expect "its button restores it" pressed waits-for-home 'job both' 'backup restore'
until_text "with what the copy lacks" '^precious$' in_task both 'cat /data/note'

expect_text "groups with a shared volume are restored as one" '^shop is restored on node s1' steppe backup restore shop
until_text "and none starts empty" '^photo rows$' in_group shop worker 'cat /data/a /state/b | xargs'

must steppe job home release released c1
await runs_on released s1
comes_back released -overwrite

expect "the files beside a dump need no running task" steppe backup restore dumped
until_text "and have the data" '^precious$' in_task dumped 'cat /data/note'

must steppe cluster member remove -yes c1
comes_back removed
end_test
