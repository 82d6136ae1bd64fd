#!/usr/bin/env bash
# (long) A backup and a restore wait out an outage of S3, and end at once if it refuses them.
. "$(dirname "$0")/../lib/restic.sh"
export AWS_ACCESS_KEY_ID=backup AWS_SECRET_ACCESS_KEY=made-up-for-this-test
: >fault
python3 /src/tests/integration/programs/faulty_s3.py "$gateway" 8333 >s3.log 2>&1 &
disown
form_cluster s1
keeper notes "$(named_volume notes)" "$patient"
await in_task notes 'test -s /data/rows'
await curl -s "http://$gateway:8333/"
set_up_backups -s3-endpoint "http://$gateway:8333" s3://backups/home
await is_idle

must in_task notes 'head -c 3000000 /dev/urandom >/data/bulk; md5sum /data/bulk >/data/sum'
echo 503 SlowDown >fault
must steppe backup run -detach notes
until_text "a backup says that it waits" 'waiting for the target' steppe backup status notes
until_text "and goes on trying" '^([6-9]|[0-9]{2})$' grep -c '" 503 ' s3.log
: >fault
await is_idle
expect_text "it succeeds after the outage" '^true$' backup_row notes '.Error == ""'

# This puts the manifest, which the leader reads before a restore, into a small pack.
must in_task notes 'echo more >>/data/rows'
must steppe backup run notes
must in_task notes 'rm /data/bulk'
for refusal in '403 InvalidAccessKeyId' '404 NoSuchBucket'; do
  echo "$refusal" >fault
  refused "$refusal ends a restore without a wait" "s1[^:]*: the S3 server answered ${refusal/ /: }" \
    steppe backup restore -overwrite notes
done

echo 200 cut >fault
must steppe backup restore -detach -overwrite notes
until_text "a restore waits while answers are cut short" 'waiting for the target' steppe backup status notes
: >fault
until_text "and then brings the files" 'bulk: OK' in_task notes 'md5sum -c /data/sum'
end_test
