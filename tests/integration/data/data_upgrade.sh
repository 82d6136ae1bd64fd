#!/usr/bin/env bash
# (long) Homes, standby copies and backups of d5656ca0, which backed up each service alone, are taken over and restore.
export from_release=d5656ca0
. "$(dirname "$0")/../lib/restic.sh"
. /src/tests/integration/lib/previous_release.sh
need_previous_package
must dpkg-deb -x "$previous_package" previous
for host in s1 c1; do program[$host]=$work/previous/usr/bin/steppe; done
steppe() { "${program[s1]}" "$@"; }
server_settings=$short_heartbeats form_cluster s1 c1
close_node s1

cat >compose.yaml <<'YAML'
x-steppe: {standby: "${STANDBY}", standby_pause: 30s}
services:
  web: {image: busybox:1, command: sleep 9999, stop_signal: SIGKILL, volumes: [media:/media]}
  worker: {image: busybox:1, command: sleep 9999, stop_signal: SIGKILL, volumes: [media:/media, state:/state]}
volumes: {media: {}, state: {}}
YAML
write() { await in_group "$1" worker "echo $2 | tee /media/a >/state/b; sync -f /state"; }
files() { { in_group "$1" web 'cat /media/a'; in_group "$1" worker 'cat /state/b'; } | xargs; }
for job in shop blog; do STANDBY=off must steppe compose up -p $job; done
STANDBY=24h must steppe compose up -p copied
for job in shop blog copied; do write $job old; done
keeper notes "$(named_volume notes)" "$(meta standby=off standby_pause=30s)"
await in_task notes 'echo old >/data/note'
open_node s1
mkdir target
# That release fails a backup while the one of another service has paused a task on their shared volume.
set_up_backups -detach "$work/target"
for job in shop blog copied notes; do await steppe backup run $job; done
await steppe job home copy copied
password=$(steppe backup password -secret secret homes/default/shop.web.0)
of_worker=$(query job/shop/backups '.Repositories[1].Latest.ID')

await is_idle

stop_agent_on s1
program[s1]=$bin/steppe
start_agent_on s1
until_text "a node below the floor is not backed up" 'agent of node c1 is older than' backup_row blog .Skipped
refused "nor restored on" 'agent of node c1 is older than' steppe backup restore -overwrite -node c1 blog
expect_text "the leader makes that node's trials" 'verified all files .* on s1' steppe backup verify notes

power_off c1
await node_is c1 down
expect "the old copy takes over" steppe job home failover -yes copied
until_text "with its files" '^old old$' files copied
expect "a project is restored from the backups of its services" steppe backup restore shop
until_text "and none starts empty" '^old old$' files shop
expect "-all restores the rest" steppe backup restore -all
until_text "a project" '^old old$' files blog
until_text "and a plain job" '^old$' in_task notes 'cat /data/note'

write shop new
expect "the project is backed up" steppe backup run shop
expect_text "as one, under the old path and password" '^new$' env RESTIC_PASSWORD="$password" \
  restic --no-cache --no-lock -r target/homes/default/shop.web.0 dump latest named-volume-shop_state/b
expect_text "the row keeps its fields" '^web shop.web\[0\] shop$' backup_row shop '"\(.TaskGroup) \(.Instance) \(.Set)"'
expect_text "a service's old backup stays listed" "^${of_worker:0:8} " steppe backup list shop
expect "and restores" steppe backup restore -overwrite -instance worker -backup "$of_worker" shop
until_text "its files" '^old old$' files shop

must steppe backup disable
must steppe backup setup -yes -secret secret "$work/target"
expect_text "a new setup finds it too" "^${of_worker:0:8} " steppe backup list shop
expect "and restores the latest" steppe backup restore -overwrite shop
until_text "which is that of the whole project" '^new new$' files shop
end_test
