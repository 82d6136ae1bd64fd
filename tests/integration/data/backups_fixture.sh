#!/usr/bin/env bash
# A blank host gets a cluster and its data back from tests/data/backups-1, which the first release with backups wrote.
export oldest_restic=yes
. "$(dirname "$0")/../lib/restic.sh"
fixture=/src/tests/data/backups-1
server_settings=$short_heartbeats add_host s2
must on s2 cp -r $fixture/target /srv/
expect_text "a rebuild must say what becomes of the old cluster" 'Give either' rebuild_on s2 -secret $fixture/secret /srv/target
must rebuild_on s2 -secret $fixture/secret -old-cluster-is-gone /srv/target
eval "$(steppe_on s2 context env)"
talk_to s2
until_text "the job has a state" '^State ' steppe status notes
cp out glance
no_match "which believes neither its lost node nor the saved rows" -E '= (up \(|everything)|^Backup += none' glance
await node_is s2 ready

must steppe cluster settings wait-for-homes=off
until_text "the job is held, though this cluster's jobs need not wait" 'waits for node' conditions_of notes

expect_text "the checklist advises the restore" 'steppe backup restore -all' steppe cluster checklist
expect_text "the data is restored" 'notes.g\[0\] is restored on node s2' steppe backup restore -all
await runs_on notes s2
expect_text "with its file" '^precious$' in_task notes 'cat /data/note'
expect_text "its status has the backup" '^Backup += made .* ago; last restored' steppe status notes
until_text "and the checklist goes on" 'steppe backup resume' steppe cluster checklist
expect "nothing is written to the target" on s2 diff -r $fixture/target /srv/target
must steppe backup resume
expect "until the cluster is told to" steppe backup run
end_test
