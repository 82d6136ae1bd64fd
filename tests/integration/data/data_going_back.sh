#!/usr/bin/env bash
# (long) Backups and failovers work after an upgrade that is not final, and after going back to the previous release.
. "$(dirname "$0")/../lib/restic.sh"
. /src/tests/integration/lib/previous_release.sh
need_previous_package
must dpkg-deb -x "$previous_package" previous
for host in s1 c1 c2; do program[$host]=$work/previous/usr/bin/steppe; done
steppe() { "${program[s1]}" "$@"; }
server_settings=$short_heartbeats form_cluster s1 c1 c2
close_node s1
close_node c2

switch_to() {
  for host in s1 c1 c2; do
    stop_agent_on $host
    program[$host]=$1
    start_agent_on $host
    await node_is $host ready
  done
}
note() { in_task notes 'cat /data/note'; }
# saves_and_fails_over WORD TO
saves_and_fails_over() {
  await in_task notes "echo $1 >/data/note; sync -f /data"
  expect "$1: all is backed up" steppe backup run
  await steppe job home copy notes
  expect "$1: a job fails over" steppe job home failover -yes notes
  await runs_on notes "$2"
  until_text "$1: with its files" "^$1\$" note
  must steppe job home keep notes "$2"

  must in_task notes 'echo mistake >/data/note'
  expect "$1: its backup restores" steppe backup restore -overwrite -backup "$(backup_row notes .Latest.ID)" notes
  until_text "$1: what was saved" "^$1\$" note
}

keeper notes "$(named_volume notes)" "$(meta standby_pause=30s)"
await runs_on notes c1
job_type=system keeper till "$(named_volume sales)" "$(pinned_to c1)"
await in_task till 'grep start /data/rows'
open_node c2
mkdir target
set_up_backups -no-sample -verify-interval 0 "$work/target"

switch_to "$bin/steppe"
await steppe backup run sales
expect_text "a volume that had no backup gets one" 'homes/default/volumes/sales\.' steppe backup list till
saves_and_fails_over upgraded c2

switch_to "$work/previous/usr/bin/steppe"
saves_and_fails_over previous c1

switch_to "$bin/steppe"
expect "that volume's backup is still there" steppe backup restore -overwrite sales
end_test
