#!/usr/bin/env bash
# After a restore from before a move whose source is lost, the moved volume is the home, and no leftover.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
server_settings=$short_heartbeats
form_cluster s1 c1

close_node c1
must steppe volume create - <<<$'type = "host"\nname = "rows"'
source=$(query 'volumes?type=host' '.[0].ID')
keeper db '' $'volume "v" {\ntype = "host"\nsource = "rows"\n}' $'volume_mount {\nvolume = "v"\ndestination = "/data"\n}'
until_text "a database has written" '^start$' rows_of db
open_node c1
must steppe operator snapshot save backup.snap
steppe_on s1 operator root keyring recovery-key /var/lib/steppe >recovery.key
must steppe volume move rows c1
await runs_on db c1

power_off s1
add_host s2
enroll s2 restore -recovery-key recovery.key -old-cluster-is-gone backup.snap
talk_to s2
until_text "the restored servers learn of the move from its target" 's1 +moved' steppe job home list db
await runs_on db c1
until_text "the job has all its rows" '^start end start' rows_of db
until_text "and no condition" '^$' conditions_of db
until_text "the move counts as complete" '^complete$' query "volume/host/$source/move" .Status
lacks "nothing is called a leftover" 'data-split|data-lost|move-failed' api 'conditions?pending=true' -f
end_test
