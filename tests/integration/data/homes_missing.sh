#!/usr/bin/env bash
# A task waits while a path that held its data is empty or on another file system, and a share is no home.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/advice.sh
form_cluster s1
recorded() { [ "$(query "job/$1/homes" 'any(.Homes[].Copies[].Data[]; .HeldFiles)')" = true ]; }
mount_disk() { must on s1 mount --bind "$work/disk" /srv/disk; }

mkdir disk
must on s1 mkdir /srv/disk /srv/share
mount_disk
keeper db 'volumes = ["/srv/disk/db:/data"]'
keeper notes "$(named_volume notes)"
await recorded db
await recorded notes

# A new allocation records at once that the queue has files.
for job in spool inbox ledger; do
  keeper $job "$(named_volume $job /queue)"
  await in_task $job 'echo message >/queue/1; sync -f /queue'
  alloc=$(live $job ID)
  version=2 keeper $job "$(named_volume $job /queue)"
  await replaced $job "$alloc"
  must recorded $job
done
must in_task inbox 'rm /queue/1'
alloc=$(live inbox ID)
version=3 keeper inbox "$(named_volume inbox /queue)"
expect "a task that has emptied its volume is updated" await replaced inbox "$alloc"

must in_task spool 'rm /queue/1'
until_text "its node sees a task empty its volume" '^true$' query job/spool/homes '.Homes[0].Copies[0].Data[0].Empties'
must in_task spool 'echo message >/queue/1; sync -f /queue'

# The agent is away, so it cannot tell which of the two a task has emptied.
volumes=/var/lib/steppe/containers/volumes/default
stop_agent_on s1
must on s1 sh -c "rm $volumes/spool/1 $volumes/ledger/1; sync -f $volumes"
power_off s1
power_on s1
until_text "a queue that is empty after a power cut is not missing" 'start$' rows_of spool
until_text "other files that vanish in it are" 'data-missing: .*named volume ledger' conditions_of ledger
must steppe job stop -detach -purge ledger
until_text "after a reboot without its disk, a task waits" \
  'data-missing: .*host path /srv/disk/db on node s1 is not on the file system that was mounted at /srv/disk' conditions_of db
expect_text "that is critical" '"critical"' condition data-missing 'job db'
expect_text "and its only condition" '^1$' query 'conditions?job_id=db&pending=true' '.Conditions | map(select(.Severity != "info")) | length'
expect_text "its home counts as lost" '^true$' query job/db/homes '.Homes[0].Lost'
expect "nothing was written below the mount point" on s1 test ! -e /srv/disk/db
until_text "a job whose data is there runs" '^start start$' rows_of notes
mount_disk
until_text "it starts by itself when the disk is mounted" '^start start$' rows_of db
until_text "and the condition ends" '^$' conditions_of db

expect_text "there is nothing to accept then" 'job db has lost no data' steppe job home accept db
must steppe job stop -detach db
until_text "it stops" '^true$' query job/db/allocations 'all(.ClientStatus == "complete")'
await is_at_rest db
mv disk/db/rows rows.saved
must steppe job start -detach db
until_text "an emptied directory holds the task back" 'data-missing: .* is empty, although it had files' conditions_of db
echo half >disk/db/rows
sleep 2
expect "files that appear may be half a restore, and start nothing" runs_on db
cp rows.saved disk/db/rows
must steppe alloc stop -detach "$(query job/db/allocations 'max_by(.CreateIndex).ID')"
until_text "the next allocation starts on the restored files" '^start start end start$' rows_of db

must steppe job stop -detach notes
until_text "another job stops" '^true$' query job/notes/allocations 'all(.ClientStatus == "complete")'
await is_at_rest notes
must on s1 rm /var/lib/steppe/containers/volumes/default/notes/rows
must steppe job start -detach notes
ends_when pasted data-missing 'job notes' 'job home accept'
until_text "and the task starts empty" '^start$' rows_of notes

must steppe job stop -detach notes
await steppe container volume remove notes
must steppe job start -detach notes
until_text "a volume that the owner has removed starts anew" '^start$' rows_of notes

# The share takes no writes, so this task makes none.
reader() { stop_time=0 keeper reader 'volumes = ["/srv/share:/share"]'; }
mount_share() {
  on s1 setsid -f python3 /src/tests/integration/programs/share.py /srv/share >share.log 2>&1 </dev/null
  await on s1 mountpoint -q /srv/share
}
homes_of() { query "job/$1/homes" '.Homes | length'; }
reader
until_text "a local directory makes a home" '^1$' homes_of reader
await runs_on reader s1
mount_share
version=2 reader
until_text "which ends when the path turns out to be a share" '^0$' homes_of reader
until_text "the task runs on the share" '^start$' rows_of reader

power_off s1
power_on s1
until_text "a share that is late at boot holds the task back" 'data-missing: .*/srv/share' conditions_of reader
mount_share
await runs_on reader s1
until_text "and is no home once it is there" '^0$' homes_of reader
end_test
