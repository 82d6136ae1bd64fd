#!/usr/bin/env bash
# (long) An automatic failover waits out a shutdown, takes no copy that is too old, and leaves a dead disk.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
use_cgroups
server_settings=$short_heartbeats form_cluster s1 c1 c2
close_node s1
close_node c2

keeper db "$(named_volume pg)" "$(meta standby=5s failover=8s failover_loss=15s standby_pause=30s)"
await runs_on db c1
open_node c2
write_note() { await in_task db "echo $1 >/data/note; sync -f /data"; }
has_note() { until_text "$1" "^$2" in_task db 'cat /data/note'; }
# The leader waits for the lease, a tenth of it and 5 s.
outlasts_lease() { sleep 16 && not runs_on db c2; }
write_note first
await steppe job home copy db

# The agent asks systemd whether its host shuts down.
printf '#!/bin/sh\necho stopping\n' >systemctl
chmod +x systemctl
must on c1 sh -c "mkdir -p /run/systemd/system && mount --bind $work/systemctl /usr/bin/systemctl"
write_note second
stop_agent_on c1
power_off c1
until_text "a shutdown: health says why the job waits" 'its stop was planned' steppe health
expect "and it does wait" outlasts_lease
power_on c1
has_note "it goes on with its last write" second

await steppe job home copy db
power_off c2
write_note third
sleep 20
power_off c1
power_on c2
until_text "an old copy: health states the loss and the limit" 'would lose up to .* more than the 15s' steppe health
expect "and the job waits" outlasts_lease
power_on c1
has_note "it goes on with its last write" third

keeper db "$(named_volume pg)" "$(meta standby=5s failover=8s standby_pause=30s)"
await steppe job home copy db
must on c1 mount -o remount,abort /var/lib
await runs_on db c2
has_note "a dead disk under a live agent: the job fails over" third
expect "and its old task has ended" not on c1 pgrep -f 'slee[p] 9999'
end_test
