#!/usr/bin/env bash
# A volume with many files is copied as one moment under a writer, also during a backup, which may pause longer. (long)
#
#   standby_busy.sh [FILES [ext4|xfs [PAUSE]]]
#
# The node uses inotify only if a listing does not fit the pause, as with `200000 xfs 250ms`.
# shellcheck disable=SC2034 # lib/site.sh reads them
files=${1:-5000} disk_type=${2:-ext4} disk_size=12G
. "$(dirname "$0")/../lib/restic.sh"
copies=/var/lib/steppe/host_volumes/.copies

# A volume's backup waits while the file `hold` exists.
mkdir wrapper
cat >wrapper/restic <<SH
#!/bin/sh
while [ -e manifest.json ] && [ -e $work/hold ]; do touch $work/held; sleep 0.2; done
exec /cache/stand-ins/restic/usr/bin/restic "\$@"
SH
chmod +x wrapper/restic
mount --bind wrapper /usr/local/bin

form_cluster s1 c1
close_node s1
keeper db "$(named_volume pg)" "$(meta standby=24h "standby_pause=${3:-30s}")"
await runs_on db c1
open_node s1
must in_task db "mkdir /data/f; cd /data/f; seq 0 $((files / 100)) | xargs mkdir
  seq 0 $files | awk '{ print int(\$1 / 100) \"/\" \$1 }' | xargs touch"
must steppe job home copy db

# The writer adds up to 100 numbers a second, each to another file. A moment has all up to some number.
in_task db "n=0; until [ -e /data/stop ]; do
  n=\$((n + 1)); at=\$((n * 7919 % $files)); echo \$n >>/data/f/\$((at / 100))/\$at; usleep 10000; done" &
numbers_in() { on "$1" sh -c "find $2/named-volume-pg/f -type f -size +0 -exec cat {} +" | sort -n; }
copy_is_a_later_moment() {
  local before
  before=$(wc -l <numbers)
  numbers_in s1 "$copies/*/complete" >numbers
  [ "$(wc -l <numbers)" -gt "$before" ] && seq "$(wc -l <numbers)" | cmp - numbers
}
touch numbers
await in_task db "test -s /data/f/$((7919 % files / 100))/$((7919 % files))"

for round in 1 2 3; do
  must steppe job home copy db
  cat must.out
  expect "copy $round is one moment" copy_is_a_later_moment
done

touch hold
mkdir target
set_up_backups -detach "$work/target"
await test -e held
numbers_in c1 "$copies/*/moment" >saved
for round in 1 2; do
  must steppe job home copy db
  expect "copy $round during a backup is one moment" copy_is_a_later_moment
done
expect "the backup's moment has not changed" cmp saved <(numbers_in c1 "$copies/*/moment")

rm hold
await is_idle
must steppe job home copy db
expect "the copy after the backup is one moment" copy_is_a_later_moment
expect "and the second clone is gone" on c1 sh -c "! ls -d $copies/*/interim*"
must in_task db 'touch /data/stop'

# Without reflinks, the pause must compare all of a file that changes.
if [ "$disk_type" = ext4 ]; then
  keeper big "$(named_volume big)" "$(meta standby=24h standby_pause=10ms)"
  await in_task big 'dd if=/dev/zero of=/data/pages bs=1M count=300'
  in_task big 'touch /data/begun; while usleep 10000; do echo >>/data/pages; done' &
  await in_task big 'test -e /data/begun'

  expect_text "a copy keeps to its pause" 'would pause the job for more than 10ms' not steppe job home copy big
  expect_text "and so does a backup" 'would pause the job for more than 10ms' not steppe backup run big

  must in_task big 'dd if=/dev/zero of=/data/pages bs=1M count=3000 conv=notrunc'
  keeper big "$(named_volume big)" "$(meta standby=off)"
  expect "without the setting, a backup takes a longer one" steppe backup run big
  until_text "and says so" 'Long Pause: A copy or backup paused the task for .*, since 250ms was not enough' events_of big
fi
end_test
