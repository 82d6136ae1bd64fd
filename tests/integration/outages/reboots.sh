#!/usr/bin/env bash
# After power cuts and a gap in the link, the right allocations run, prepared as their jobs say.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
server_settings=$short_heartbeats
form_cluster s1 c1
close_node s1
# Logs make no home, so these jobs can move.
log_of() { echo "volumes = [\"$work/log/$1/\${node.unique.name}:/data\"]"; }
movable='meta { steppe_cache = "/data" }'
starts() { grep -c start "log/$1/c1/rows"; }
status_of() { query "allocation/$1" '.DesiredStatus + " " + .ClientStatus'; }

keeper db "$(named_volume db)" 'network { mode = "bridge" }
service { name = "db" }
task "first" {
  driver = "docker"
  lifecycle { hook = "prestart" }
  config {
    image = "busybox:1"
    args  = ["sh", "-c", "echo ran >>/alloc/data/first; sync -f /alloc"]
  }
}'
for job in moved purged; do keeper $job "$(log_of $job)" "$movable"; done
for job in moved purged; do await starts $job; done
in_db() { steppe alloc exec -i=false -t=false -task t "$db" sh -c "$1" | xargs; }
await runs_on db c1
db=$(live db ID)
until_text "a database runs" '^start$' in_db 'cat /data/rows'

cut_link c1
until_text "it is lost with its link" '^stop lost$' status_of "$db"
restore_link c1
until_text "and kept when the node returns" '^run running$' status_of "$db"
until_text "its service is listed again" '^1$' query 'service/db?provider=all' length
await node_is c1 ready
expect_text "its task was not restarted" '^start$' in_db 'cat /data/rows'

boot_id=$(on c1 cat /proc/sys/kernel/random/boot_id)
on c1 sh -c 'echo kept >/srv/synced; sync -f /srv; echo lost >/srv/unsynced'
power_off c1
open_node s1
must steppe job stop -detach -purge purged
await runs_on moved s1
boot_host c1
expect_text "a power cut keeps what was synced" '^kept$' on c1 cat /srv/synced
exits "and loses the rest" 1 on c1 test -s /srv/unsynced
lacks "the host has a new boot id" "$boot_id" on c1 cat /proc/sys/kernel/random/boot_id
cut_link c1
start_agent_on c1
await grep -q 'restored allocations' c1/agent.log
sleep 1
restore_link c1
until_text "after a power cut it is back in its allocation" '^start start$' in_db 'cat /data/rows'
expect_text "its prestart task has prepared the new network" '^ran ran$' in_db 'cat /alloc/data/first'
expect "what was replaced or purged has not run again" test "$(starts moved) $(starts purged)" = "1 1"
expect_text "the node has one notice" '^1$' query "node/$(node_id c1)" '.Events | map(select(.Message == "Node rebooted")) | length'
lacks "and the job is not called failing" task-failing conditions_of db

echo 'client { reboot_wait = "1s" }' >c1/config/wait.hcl
power_off s1 c1
power_on c1
until_text "without servers, a service starts after reboot_wait" '^3$' on c1 sh -c 'find /var/lib/steppe -name rows -exec grep -c start {} +'
end_test
