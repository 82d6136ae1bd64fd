#!/usr/bin/env bash
# (long) Groups that stay together have one backup, which stays within reach when groups come and go. It is tried in parts,
# and restored into another job. A partial one is not restored unasked.
. "$(dirname "$0")/../lib/restic.sh"
mkdir target
form_cluster s1

# project JOB GROUP...: each group has a volume at /data. web and worker also share one at /media.
project() {
  local name mounts of_group of_task groups=
  for name in "${@:2}"; do
    mounts=$(named_volume "$1_$name") of_group='' of_task=''
    case $name in
      web | worker) mounts+=$'\n'$(named_volume "$1_media" /media) ;;
      cache) of_group=$(meta backup=off) ;;
      db) of_task=$(meta 'backup_dump=cat /data/note' 'backup_load=cat >/data/note') ;;
    esac
    groups+=$(member "$name" 'sleep 9999' "$of_group"$'\nupdate { min_healthy_time = "1s" }' "$of_task" "$mounts")$'\n'
  done
  must steppe job run - <<<"job \"$1\" {"$'\n'"$(meta together=true standby_pause=30s)"$'\n'"$groups}"
}
write() { for name in cache db web worker; do await in_group shop $name "echo $1 >/data/note"; done; }
notes() { for name in cache db web worker; do in_group "${1:-shop}" $name 'cat /data/note 2>/dev/null || echo none'; done | xargs; }
files_row() { query job/shop/backups ".Repositories[] | select(.Set == \"shop\" and .SupersededBy == null) | $1"; }
restore() { steppe backup restore -overwrite "$@"; }

project shop cache db web worker
write 1
set_up_backups -verify-size 1MiB "$work/target"
first=$(files_row .Latest.ID)
expect_text "the files have one repository, and the dump another" '^shop.db.0 shop.web.0$' sh -c 'ls target/homes/default | xargs'
expect_text "the backup has the job's name" "^${first:0:8} .* shop +files" steppe backup list shop
write 2
expect "one group is restored" restore -instance worker shop
until_text "and no other" '^2 2 2 1$' notes
expect "the job is restored" restore shop
until_text "except for the group without backups" '^2 1 1 1$' notes

project trial cache db web worker
expect "another job takes the backups" restore -from shop trial
until_text "into its own volumes" '^none 1 1 1$' notes trial
must steppe job stop -detach -purge trial
expect_text "a dump is restored beside the data" 'New named volume: shop-dump-' steppe backup restore -beside -instance db shop
refused "only once" 'has a volume from this backup already' steppe backup restore -beside -instance db shop
expect_text "the job's own route takes no such request" 'need /v1/backups/restore' api job/shop/backups/restore -X PUT -d '{"Beside": true}'

project shop api cache db web worker
write 3
must steppe backup run shop
second=$(files_row .Latest.ID)
expect_text "a new first group has the repository" 'shop.api.0$' files_row .Path
expect "a backup in the former one restores" restore -backup "$first" shop
until_text "all groups that it has" '^3 1 1 1$' notes
project shop cache db web worker
expect "backups go on without that group" steppe backup run shop
expect "and its repository stays within reach" restore -backup "$second" shop
until_text "for the others" '^3 3 3 3$' notes

# shellcheck disable=SC2016 # the container expands it
must in_group shop web 'for name in "a[0]*" "b\\ c" "$(printf "d\377")"; do head -c 700000 /dev/urandom >"/media/$name"; done'
must steppe backup run shop
for part in '1 to 3' '4 to 4' '5 to 7' '1 to 3'; do
  expect_text "a trial takes files $part" "^shop: verified files $part of 7" steppe backup verify shop
  [ "$part" != '4 to 4' ] || { stop_agent_on s1; start_agent_on s1; await in_group shop web true; }
done
must steppe backup setup -detach -verify-interval 5s
until_text "trials come by themselves, also for the cluster's state" '^true$' query operator/backup '.Repositories[0].RestoredAt != null'
until_text "and a metric has their time" 'backup_restored_timestamp_seconds.*shop.web.0.* [1-9]' api 'metrics?format=prometheus'
expect_text "the schedule can be ended" 'on request only' steppe backup setup -detach -verify-interval 0
until_text "they leave no files" '^0$' on s1 sh -c 'find /var/lib/steppe -name "restic-*" | wc -l'

folder=$(query job/shop/homes '[.Homes[].Copies[0].Data[] | select(.Name == "shop_worker")][0].Path')
add_endless_path s1 "$folder"
refused "a volume that cannot be copied is named" 'the latest backup lacks: named volume shop_worker' steppe backup run shop
write 4
refused "that backup is not restored unasked" 'lacks named volume shop_worker.*-partial' restore shop
expect "but on request" restore -partial -backup "$(files_row .Latest.ID)" shop
until_text "which leaves that volume alone" '^4 3 3 4$' notes
end_test
