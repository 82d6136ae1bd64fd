#!/usr/bin/env bash
# `backup setup` saves a job's volume, and `backup restore` brings it back after the loss of its node.
. "$(dirname "$0")/../lib/restic.sh"
restic_target=$work/target
repository=homes/default/notes.g.0
mkdir target
server_settings=$short_heartbeats form_cluster s1 c1
close_node s1
keeper notes "$(named_volume notes)" $'meta {\nsteppe_standby = "off"\nsteppe_standby_pause = "30s"\n}'
keeper copied "$(named_volume copied)" "$patient"
for job in notes copied; do await runs_on $job c1; done
must in_task notes 'echo precious >/data/note; chown 70:71 /data/note; head -c 12000000 /dev/urandom >/data/large; sync'
large=$(in_task notes 'md5sum /data/large')
open_node s1

expect_text "nothing is set up at first" 'No backups are set up' steppe backup status
expect_text "a missing directory is refused" 'backups are unchanged.*No such file' steppe backup setup "$work/nowhere"
expect_text "so is too short an interval" 'interval must be from 5s' steppe backup setup -interval 1s "$restic_target"
set_up_backups "$restic_target"
expect_text "setup waits for the first backups" "^$repository +(ok|checking) +[0-9a-f]{8} " cat must.out
expect_text "each node has tried a sample" '^2$' grep -c 'has saved and restored a sample' must.out
expect_text "trials are scheduled" 'Trial restores: every 24h' cat must.out
expect_text "a backup is verified on its node" '^notes.g\[0\]: verified all files .* on c1$' steppe backup verify notes
expect_text "which the status records" '^true$' backup_row notes '.RestoredAt > .Latest.Time'
first=$(backup_row notes .Latest.ID)
expect_text "plain restic reads the repository" '/note$' plain_restic $repository ls --no-lock latest
expect_text "the state's password does not open it" 'wrong password' \
  env RESTIC_PASSWORD="$(steppe backup password -secret secret cluster)" restic --no-cache -r "target/$repository" snapshots
expect "the client has not stored the secret" not on c1 grep -rqsFf "$work/secret" /var/lib/steppe

must in_task notes 'echo later >/data/note; sync'
expect "a job is backed up on request" steppe backup run notes
expect_text "both backups are listed" '^2$' grep -c ' c1 .* files$' <(steppe backup list notes)
expect_text "the second has stored only what changed" '^1[0-9]$' sh -c "du -sm target/$repository | cut -f1"
expect_text "a restore overwrites nothing unasked" 'it has data on node c1: add -overwrite' steppe backup restore notes
expect_text "an unknown id is refused" 'no backup has the id "x"' steppe backup restore -overwrite -backup x notes
expect_text "a backup is restored beside the data" "New named volume: notes-${first:0:8}" steppe backup restore -beside -backup "$first" notes
must steppe volume export -node c1 "notes-${first:0:8}" beside.tar
expect_text "with its files" '^precious$' tar -xOf beside.tar --wildcards '*note'
expect_text "and the job keeps its own" '^later$' in_task notes 'cat /data/note'

must steppe backup setup -detach -keep-monthly 36 -keep-weekly 0 "$restic_target"
expect_text "a repeated setup keeps what it is not given" 'the last 8, 7 daily, 0 weekly, 36 monthly' steppe backup setup -detach -interval 5h
kept_after() { api operator/backup -X PUT -d "$1" | jq -c '.Settings | [.Interval / 3600e9, .KeepLast, .KeepDaily, .KeepMonthly]'; }
expect_text "also by the API" '^\[5,8,0,36\]$' kept_after '{"Settings": {"KeepDaily": 0}}'
expect_text "a shorter retention says first what it removes" 'removes [1-9] backup.*you have not agreed' \
  sh -c "echo n | script -qc '$bin/steppe backup setup -keep-last 1 -keep-monthly 0' /dev/null | tr -d '\n'"
expect_text "and a no changes nothing" 'the last 8, 0 daily, 0 weekly, 36 monthly' steppe backup status

mkdir other
must on c1 mount --bind other /usr/local/bin
expect_text "a node without restic says so" 'c1.*install the package restic' steppe backup restore -overwrite -node c1 notes
printf '#!/bin/sh\necho restic 0.12.1 compiled with go1.18.1 on linux/amd64\n' | install /dev/stdin other/restic
expect_text "so does one whose restic is too old" 'c1.*restic 0.12 is too old' steppe backup restore -overwrite -node c1 notes
old_restics() { query 'conditions?pending=true' '[.Conditions[] | select(.Kind == "restic-too-old").Subject] | join(",")'; }
until_text "health names it" '^node c1$' old_restics
expect_text "and so does setup" 'Warning: node c1: restic 0.12 is too old' steppe backup setup -detach
printf '#!/bin/sh\ncase "$*" in version) ;; *restore*) exec /bin/sleep 777 ;; *) exit 1 ;; esac\n' | install /dev/stdin other/restic
alloc=$(live notes ID)
steppe backup restore -overwrite notes >restore.out 2>&1 &
following=$!
await on c1 pgrep -xf '/bin/sleep 777'
expect_text "a second restore is refused" 'is being restored' steppe backup restore -overwrite notes
until_text "the first shows its progress" '^notes.g\[0\]: 0 B downloaded$' cat restore.out
expect "it can be cancelled" steppe backup restore -cancel notes
expect "its command then fails" not wait "$following"
expect_text "which leaves the job alone" "^$alloc\$" live notes ID
await not on c1 pgrep -xf '/bin/sleep 777'
expect "-detach does not wait" steppe backup restore -overwrite -detach notes
await on c1 pgrep -xf '/bin/sleep 777'
must steppe backup restore -cancel notes
await not on c1 pgrep -xf '/bin/sleep 777'
must on c1 umount /usr/local/bin
until_text "the condition ends with that restic" '^$' old_restics

must steppe job home copy copied

power_off c1
await node_is c1 down
expect_text "no backup is made while the home is down" 'no backup is made: its home is not up' steppe backup run notes
expect_text "a newer standby copy is not overwritten" 'standby copy on node s1 is newer' steppe backup restore copied
expect_text "a job that waits for its home is restored on another node" 'notes.g\[0\] is restored on node s1' steppe backup restore notes
await runs_on notes s1
expect_text "with the latest backup's files and owners" '^later 70:71$' in_task notes 'echo $(cat /data/note; stat -c %u:%g /data/note)'
expect_text "and a file of several packs" "^$large\$" in_task notes 'md5sum /data/large'

alloc=$(live notes ID)
must in_task notes 'touch /data/stray'
expect_text "an earlier backup replaces the data, and says what became of it" 'kept for a week|there is no room' \
  steppe backup restore -overwrite -backup "${first:0:8}" notes
await replaced notes "$alloc"
expect_text "and leaves no other file" '^precious large note rows$' in_task notes 'echo $(cat /data/note; ls /data)'
expect "backups go on at the new home" steppe backup run notes

power_on c1
await node_is c1 ready
must steppe job home keep notes c1
until_text "a backup follows at once when the owner goes back to the old node" '^c1$' backup_row notes .Latest.NodeName
end_test
