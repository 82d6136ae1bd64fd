#!/usr/bin/env bash
# (long) The volumes and allocations of a release without homes get theirs after an upgrade, and no task restarts.
# STEPPE_BEFORE_HOMES names the program of such a release, such as commit b1ea2638.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
[ -x "${STEPPE_BEFORE_HOMES:-}" ] || skip_test "STEPPE_BEFORE_HOMES names no program"
program=([s1]=$STEPPE_BEFORE_HOMES [c1]=$STEPPE_BEFORE_HOMES)
form_cluster s1 c1

upgrade() {
  stop_agent_on "$1"
  program[$1]=
  start_agent_on "$1"
  await steppe node meta read -node-id "$client"
}
client=$(node_id c1)

close_node s1
keeper db "$(named_volume pgdata)"
keeper path 'volumes = ["/srv/path:/data"]'
keeper disk 'volumes = ["local/d:/data"]' 'ephemeral_disk { sticky = true }'
keeper stopped "$(named_volume idle)"
for job in db path disk stopped; do until_text "job $job writes" '^start$' rows_of $job; done
must steppe job stop -purge stopped

upgrade c1
keeper mixed "$(named_volume mixed)"
until_text "a new client starts tasks under an old server" '^start$' rows_of mixed
upgrade s1

for job in db path disk mixed; do
  until_text "job $job has its home" 'c1 +home' steppe job home list $job
  expect_text "and was not restarted" '^start$' rows_of $job
done
expect_text "the cluster does not wait unasked" 'Wait For Homes += false' steppe operator scheduler get-config
until_text "but is told of the setting" homes-not-awaited api 'conditions?pending=true'

# Bin packing now prefers the server.
open_node s1
keeper busy '' $'count = 8\nconstraint {\nattribute = "${node.unique.name}"\nvalue = "s1"\n}'
keeper stopped "$(named_volume idle)"
until_text "a job that was stopped finds its volume" '^start end start$' rows_of stopped
end_test
