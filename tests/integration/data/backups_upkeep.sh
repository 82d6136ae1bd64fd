#!/usr/bin/env bash
# Backups are pruned and checked, stale locks are cleared, a job can name a dump command, and a restored cluster writes none.
. "$(dirname "$0")/../lib/restic.sh"
restic_target=$work/target
repository=homes/default/dumped.g.0
mkdir target
form_cluster s1
# dumped_job META
dumped_job() {
  steppe job run -detach - <<HCL
job "dumped" {
  task "g" {
    driver = "docker"
    meta {
      $1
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
}
dump='steppe_backup_dump = "cat /data/table; test ! -e /data/broken || { echo no database >&2; exit 3; } | cat"'
expect_text "a dump command needs a load command" 'needs a command in both' dumped_job "$dump"
must dumped_job "$dump"$'\nsteppe_backup_load = "cat >/data/table"'
await runs_on dumped s1
must in_task dumped 'seq 100000 >/data/table'
snapshots() { find "target/$repository/snapshots" -type f | wc -l; }

set_up_backups -no-sample -prune-interval 5s -keep-last 1 -keep-daily 0 -keep-weekly 0 -keep-monthly 0 "$restic_target"
expect "the backup holds the dump" cmp <(seq 100000) <(plain_restic $repository dump --no-lock latest dump)
must in_task dumped 'touch /data/broken; echo half >/data/table'
expect_text "a dump that fails, even within a pipeline, says why" 'the dump command ended with code 3: no database' steppe backup run dumped
expect_text "and leaves no backup" '^1$' snapshots
expect "a restore feeds the load command" steppe backup restore -overwrite dumped
expect_text "which has the whole dump" '^100000$' in_task dumped 'rm /data/broken; wc -l </data/table'

# A setup has a failing repository checked at once.
await is_idle
mv target/homes target/away
touch target/homes
refused "a repository that is out of reach gets no backup" 'Not a directory' steppe backup run dumped
must steppe backup setup -detach
until_text "and no check" 'the last check failed: it could not begin' steppe backup status dumped
cp out unreached
no_match "which is not called damage" 'restic repair' unreached
rm target/homes
mv target/away target/homes
must steppe backup run dumped
no_match "the next backup ends that failure" 'fail' must.out

# restic calls a lock stale at once if its process on this host is gone.
await is_idle
mkfifo never
password=$(steppe backup password -secret secret $repository)
on s1 bash -c "RESTIC_PASSWORD=$password restic --no-cache -r $restic_target/$repository backup --stdin <>never >/dev/null &
  until ls $restic_target/$repository/locks | grep -qxE '[0-9a-f]{64}'; do sleep 0.1; done; kill -KILL \$!; wait" 2>/dev/null
expect "a restic that was killed has left its lock" test -n "$(ls target/$repository/locks)"
old_pack=$(find "target/$repository/data" -type f -size +20k)
must in_task dumped 'seq 200000 300000 >/data/table'
expect "the next backup succeeds" steppe backup run dumped
until_text "the older one is forgotten" '^1$' snapshots
await is_idle
expect "its data is pruned, and no lock is left" test -n "$old_pack" -a ! -e "$old_pack" -a -z "$(ls target/$repository/locks)"

must in_task dumped 'echo little >/data/table'
must steppe backup run dumped
until_text "the backup from before a shrinking stays" 'kept because a volume shrank' steppe backup status dumped
must steppe backup prune dumped
expect_text "until the owner gives it up" '^1$' snapshots

rm "$(find "target/$repository/data" -type f | head -n 1)"
must in_task dumped 'seq 400000 500000 >/data/table'
must steppe backup run dumped
# restic 0.14 retries a read of the missing pack for about 45 s, and a check may read it twice.
STEPPE_TEST_TRIES=900 until_text "a check finds the damage" 'the last check failed: restic check' steppe backup status dumped
expect_text "and nothing is pruned then" '^2$' snapshots
until_text "health has it" 'backup-failing: The check of the backups' conditions_of dumped

mv target/cluster target/away
expect_text "a target that looks empty gets no backup" 'finds no backups in .*: mount it there' steppe backup run dumped
mv target/away target/cluster
must steppe backup pause
must steppe backup resume
must steppe operator snapshot save now.snap
expect_text "a restore says that it pauses them" 'Backups are paused.*backup resume' steppe operator snapshot restore now.snap
expect_text "a restored cluster is paused" 'backups are paused' steppe backup run
until_text "which is a condition" 'No backups are made' steppe health
must steppe backup disable
expect_text "a used target needs its secret" 'backup rebuild.*give their secret[^{]*wrong password' steppe backup setup "$restic_target"
expect_text "with which, and with consent, it starts paused" 'They are paused' steppe backup setup -yes -secret secret "$restic_target"
for command in "backup setup" "backup status" "cluster checklist" health; do
  # shellcheck disable=SC2086 # its words
  until_text "$command names the rebuild" 'steppe backup rebuild -old-cluster-is-gone' steppe $command
done
refused "resume asks on a terminal" 'you have not agreed' script -qec "$bin/steppe backup resume" /dev/null <<<n
refused "and refuses a script" 'become the latest.*take-over-target' steppe backup resume </dev/null
expect "unless it agrees" steppe backup resume -yes
expect_text "whose backups are resumed" '^false$' query operator/backup .Paused
end_test
