#!/usr/bin/env bash
# A volume is backed up and restored by its own name, whichever job writes it, and no task starts on it once its files are gone.
. "$(dirname "$0")/../lib/restic.sh"
restic_target=$work/target
mkdir target
form_cluster s1
folder() { on s1 sh -c "echo /var/lib/steppe/*/volumes/default/$1"; }
rows_in() { on s1 cat "$(folder "$1")/rows" | xargs; }

job_type=system keeper till "$(named_volume sales)"
keeper app "$(named_volume shared)$(printf '\n%s' "$(named_volume own /own)")"
keeper worker "$(named_volume shared)"
for job in till app worker; do await in_task $job 'grep start /data/rows'; done
must in_task app 'echo first >/own/rows'
set_up_backups -verify-interval 0 -no-sample "$work/target"
expect_text "two jobs that share a volume have one history" '^app.g.0 volumes$' sh -c 'ls target/homes/default | xargs'
expect_text "which is listed under the volume's name" 'homes/default/app.g.0 .* files' steppe backup list shared
expect_text "a system job's volume is listed under the job's" 'homes/default/volumes/sales\.[0-9a-f]{8} .* volume sales' steppe backup list till
expect_text "and opens without Steppe" "/rows$" plain_restic "$(cd target && echo homes/default/volumes/sales.*)" ls latest

must in_task app 'echo later >>/data/rows; echo second >/own/rows'
expect "a volume is restored by its name" steppe backup restore -overwrite shared
lacks "it has the saved files" later rows_in shared
expect_text "and its job's other volume stays as it is" '^second$' rows_in own

on s1 sync
power_off s1
boot_host s1
on s1 find "$(folder sales)" -mindepth 1 -delete
start_agent_on s1
until_text "a system job waits for files that have vanished in a power cut" 'named volume sales .* is empty' steppe health -job till
expect_text "and health offers its backup" 'steppe backup restore' steppe health -job till
expect "until they are restored" steppe backup restore sales
await in_task till true
expect_text "and it starts on them" '^start start$' rows_in sales

must steppe job stop -detach till
await is_at_rest till
must on s1 rm -r "$(folder sales)"
must steppe job start -detach till
until_text "a volume whose directory has vanished does not count as deleted" 'named volume sales .* is empty' steppe health -job till
expect "and is restored" steppe backup restore sales
await in_task till 'grep start /data/rows'

NOMAD_TOKEN=00000000-0000-0000-0000-000000000000 refused "a restore without rights is refused at once" 403 \
  timeout 20 "$bin/steppe" backup restore -all
must steppe job stop -detach -purge till
await not runs_on till s1
must steppe backup run sales
expect "a volume outlives its job in the backups" steppe backup restore -overwrite sales
end_test
