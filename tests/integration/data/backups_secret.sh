#!/usr/bin/env bash
# (long) The secret of the backups changes without losing one, although the server dies in each step.
# shellcheck disable=SC2154 # the libraries set work and patient
. "$(dirname "$0")/../lib/restic.sh"
restic_target=$work/target
mkdir target

# While the file `hold` matches "COMMAND SUBCOMMAND PASSWORD", restic does its work and then never returns.
: >hold
wrap_restic "if echo \"\$1 \$2 \$RESTIC_PASSWORD\" | grep -qf $work/hold; then
  /usr/local/bin/real-restic \"\$@\"; touch $work/held; exec sleep 777
fi"
form_cluster s1
keeper notes "$(named_volume notes)" "$patient"
await runs_on notes s1
set_up_backups -no-sample "$restic_target"
must steppe backup run notes
cp secret old

# No row names this one, as after a removed job and a new setup.
repositories=(cluster homes/default/notes.g.0 homes/gone/volumes/photos.1)
must plain_restic "${repositories[2]}" init

# opened_by FILE: counts the repositories that this secret opens.
opened_by() {
  local path count=0
  for path in "${repositories[@]}"; do
    RESTIC_PASSWORD=$(steppe backup password -secret "$1" "$path") restic --no-cache --no-lock -r "target/$path" snapshots \
      >/dev/null 2>&1 && count=$((count + 1))
  done
  echo $count
}
die_when_held() {
  await test -e held
  power_off s1
  rm held
}
change() { query operator/backup '.SecretChange // "ended"'; }

echo '^key add' >hold
must steppe backup setup -new-secret -detach
grep -oE 'steppe-backup-[0-9a-f]{64}' must.out >secret
expect "the secret is another" not cmp -s old secret
expect_text "a second change waits for the first" 'is being changed' steppe backup setup -new-secret -detach
die_when_held
expect_text "after a death among the new keys, the old secret opens all" '^3$' opened_by old

echo '^backup ' >hold
power_on s1
until_text "no key goes before the state is saved with the new secret" 'waiting for a backup' change
die_when_held
expect_text "after a death then, the old secret opens all" '^3$' opened_by old
expect_text "and so does the new one" '^3$' opened_by secret

echo "^key list $(steppe backup password -secret secret "${repositories[1]}")" >hold
power_on s1
die_when_held
expect_text "after a death among the removals, the new secret opens all" '^3$' opened_by secret
expect_text "and the old one some" '^[12]$' opened_by old

: >hold
power_on s1
until_text "the change ends by itself" '^ended$' change
expect_text "the old secret opens nothing" '^0$' opened_by old
expect_text "the new one opens all" '^3$' opened_by secret
expect_text "setup shows it" "$(cat secret)" steppe backup setup -detach
expect "the earlier backup restores" steppe backup restore -overwrite notes

expect_text "a change can be followed to its end" 'The secret is changed' steppe backup setup -new-secret
expect_text "which leaves one key in each repository" '^3$' sh -c 'find target -path "*/keys/*" -type f | wc -l'
must steppe backup pause
expect_text "a cluster that only reads changes nothing" 'resume backups first' steppe backup setup -new-secret
end_test
