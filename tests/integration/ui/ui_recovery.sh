#!/usr/bin/env bash
# (long) A browser alone recovers from a dead node, chooses a copy when it returns, removes it, and accepts a loss.
# shellcheck disable=SC2034,SC2154 # variables are shared with the libraries
. "$(dirname "$0")/../lib/restic.sh"
mkdir target
server_settings=$short_heartbeats
form_cluster s1 c1

close_node s1
must steppe volume create - <<HCL
type    = "host"
name    = "photos"
node_id = "$(node_id c1)"
HCL
volume=$'volume "v" {\ntype = "host"\nsource = "photos"\n}'
mount=$'volume_mount {\nvolume = "v"\ndestination = "/data"\n}'
keeper album '' "$volume
$(meta standby=1h standby_pause=30s)" "$mount"
keeper notes "$(named_volume notes)" "$(meta standby=1h standby_pause=30s)"
keeper scratch "$(named_volume scratch)" "$(meta standby=off backup=off)"
for job in album notes scratch; do await runs_on $job c1; done
open_node s1

# The backup of notes is newer than its copy, and the copy of album newer than its backup.
must steppe job home copy notes
set_up_backups -no-sample "$work/target"
must steppe backup run
must in_task album 'echo later >>/data/rows'
must steppe job home copy album
must in_task notes 'echo last >>/data/rows; sync'

power_off c1
in_browser recovery.js dead
for job in album notes; do await runs_on $job s1; done

power_on c1
await node_is c1 ready
in_browser recovery.js back

power_off c1
in_browser recovery.js gone
until_text "the job without a copy runs again" '^s1$' live scratch NodeName
end_test
