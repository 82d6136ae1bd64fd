#!/usr/bin/env bash
# (long) A browser exports, imports and deletes volumes, and restores a deleted one.
# shellcheck disable=SC2034,SC2154 # variables are shared with the libraries
. "$(dirname "$0")/../lib/restic.sh"
mkdir target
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
$(meta standby=off standby_pause=30s)" "$mount"
keeper notes "$(named_volume notes)" "$(meta standby=off standby_pause=30s)"
for job in album notes; do await runs_on $job c1; done
open_node s1

must in_task album 'head -c 3145728 /dev/urandom >/data/cat'
set_up_backups -no-sample "$work/target"
must steppe backup run
in_browser volumes.js "$work/target"
end_test
