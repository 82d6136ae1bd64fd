#!/usr/bin/env bash
# The key that an interrupted `restic init` has left does not block backups. A key that opens data is never removed.
# shellcheck disable=SC2154 # the libraries set the variables
. "$(dirname "$0")/../lib/restic.sh"
repository=target/homes/default/notes.g.0
form_cluster s1
keeper notes "$(named_volume notes)" "$patient"
await runs_on notes s1
must in_task notes 'echo precious >/data/note'

RESTIC_PASSWORD=unused must restic --no-cache -r $repository init
must rm $repository/config
set_up_backups "$work/target"
expect "a repository with only a key gets its first backup" ls $repository/snapshots/*

await is_idle
must mv $repository/config config
refused "one that has lost its config gets none" 'restic init' steppe backup run notes
must mv config $repository/config
restic_target=target expect "and keeps its key" plain_restic "${repository#target/}" check
end_test
