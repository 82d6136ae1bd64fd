#!/usr/bin/env bash
# (long) Damage at the target stays reported through new backups, until the repair that the status names.
. "$(dirname "$0")/../lib/restic.sh"
restic_target=$work/target
repository=homes/default/notes.g.0
mkdir target
form_cluster s1
keeper notes "$(named_volume notes)" "$patient"
await in_task notes 'head -c 3000000 /dev/urandom >/data/bulk; md5sum /data/bulk >/data/sum'
set_up_backups -prune-interval 5s "$restic_target"
await is_idle
is_checked() { [ "$(backup_row notes '.CheckedAt > .Latest.Time and .Activity == ""')" = true ]; }
checked_backup() { must steppe backup run notes; await is_checked; }

# Any sample notices a missing pack, but only one in twenty reads its bytes.
pack=$(find "target/$repository/data" -type f -size +1M)
must mv "$pack" away
checked_backup
printf damage | dd of=away bs=1 seek=500000 conv=notrunc status=none
must mv away "$pack"
must steppe backup setup -prune-interval 24h
for round in 1 2; do
  checked_backup
  expect_text "check $round of bad bytes fails" 'restic check ended' backup_row notes .CheckError
done
refused "a trial restore fails" 'verifying notes.*restic restore ended' steppe backup verify notes
expect_text "the status names the repair" 'restic repair packs' steppe backup status notes
until_text "and health leads there" 'backup status. says how to repair it' conditions_of notes

refused "restic names the pack" "restic repair packs ${pack##*/}" plain_restic $repository check --read-data
must plain_restic $repository repair packs "${pack##*/}"
must plain_restic $repository repair index
checked_backup
expect_text "the repair and a backup end the error" '^true$' backup_row notes '.CheckError == ""'
expect "a trial passes again" steppe backup verify notes
must in_task notes 'rm /data/bulk'
must steppe backup restore -overwrite notes
until_text "and the backup restores" 'bulk: OK' in_task notes 'md5sum -c /data/sum'
end_test
