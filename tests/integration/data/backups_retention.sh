#!/usr/bin/env bash
# (long) A full target is pruned, and retention spares the last backup from before a volume has shrunk.
. "$(dirname "$0")/../lib/restic.sh"
restic_target=$work/target
repository=homes/default/notes.g.0
mkdir target
must mount -t tmpfs -o size=32M tmpfs target
form_cluster s1
keeper notes "$(named_volume notes)"$'\n'"$(named_volume small /small)" "$patient"
write() { await in_task notes "head -c $2 /dev/urandom >$1"; }
snapshots() { find "target/$repository/snapshots" -type f | wc -l; }
is_checked() { [ "$(backup_row notes '.CheckedAt > .AttemptedAt and .Activity == ""')" = true ]; }

# Once the last backup is the only one, the first pack is partly used, and the second not at all.
write /small/rows 100000
write /data/bulk 3000000
set_up_backups "$restic_target"
for _ in 1 2; do
  write /data/bulk 3000000
  must steppe backup run notes
done
await is_idle
cat /dev/zero >target/filler 2>/dev/null
refused "a full target fails a backup" 'No space left' steppe backup run notes
must steppe backup setup -detach -yes -keep-last 1 -keep-daily 0 -keep-weekly 0 -keep-monthly 0
await is_checked
expect_text "a shorter retention prunes it at once" '^1$' snapshots
expect_text "without an error" '^none$' backup_row notes '.CheckError + "none"'
write /data/more 1000000
expect "and the next backup has room" steppe backup run notes
expect "the repository is sound" plain_restic $repository check --no-lock --read-data

rm target/filler
before=$(backup_row notes .Latest.ID)
write /small/rows 10
must steppe backup run notes
must steppe backup setup -detach -prune-interval 5s
write /small/rows 200000
for _ in 1 2; do
  await is_checked
  must steppe backup run notes
done
await is_checked
expect "the backup from before a small volume shrank outlasts its refilling" test -e "target/$repository/snapshots/$before"
expect_text "beside the one after it, and the latest" '^3$' snapshots

expect_text "the status names it" "until .steppe backup prune.*${before:0:8}" steppe backup status notes
expect "the owner gives it up" steppe backup prune notes
expect_text "and only the latest stays" '^1$' snapshots
umount -l target
end_test
