#!/usr/bin/env bash
# (long) An agent of 0.2.0 keeps its tasks and data, gets their replacements and no other work, and gets work after its upgrade.
export from_release=d5656ca0
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/previous_release.sh
need_previous_package
must dpkg-deb -x "$previous_package" previous
for host in s1 c1; do program[$host]=$work/previous/usr/bin/steppe; done
steppe() { "${program[s1]}" "$@"; }
server_settings=$short_heartbeats form_cluster s1 c1
close_node s1
keeper db "$(named_volume db)" "$(meta standby=off)"
keeper cache '' 'ephemeral_disk { migrate = true }'
job_type=system keeper watcher ''
for job in db cache watcher; do await runs_on $job c1; done
await in_task cache 'echo kept >/local/note; sync -f /local'
first=$(live db ID)

upgrade() {
  stop_agent_on "$1"
  program[$1]=$bin/steppe
  start_agent_on "$1"
}
of_node() { query 'conditions?pending=true' "[.Conditions[] | select(.NodeID == \"$(node_id c1)\" and .JobID == \"\").Kind] | join(\" \")"; }
version_in() { in_task "$1" 'echo $VERSION'; }

upgrade s1
until_text "the old node has one condition" '^agent-too-old$' of_node
expect_text "and keeps its task" "^$first$" live db ID

keeper other ''
until_text "another job is not placed, and health says why" 'cannot be placed: .*the agent is older than' conditions_of other
must steppe alloc stop -detach "$first"
await replaced db "$first"
until_text "a stopped allocation is replaced there, on its data" '^start end start$' rows_of db
refused "its volume does not move" 'agent of node c1 is older than' steppe volume move db s1

version=2 job_type=system keeper watcher ''
version=2 keeper db "$(named_volume db)" "$(meta standby=off)"
until_text "a new version waits" 'waits for node c1.*agent is older than.*[Uu]pgrade' conditions_of db
for job in db watcher; do
  before=$(live $job ID)
  must steppe alloc stop -detach "$before"
  await replaced $job "$before"
  expect_text "$job is replaced as it was" '^1$' version_in $job
done
power_off c1
await node_is c1 down
await not runs_on db c1
power_on c1
for job in db watcher; do until_text "after a power cut, $job comes back as it was" '^1$' version_in $job; done
until_text "and a sticky disk is still there" '^kept$' in_task cache 'cat /local/note'

open_node s1
await runs_on other s1
version=2 keeper cache '' 'ephemeral_disk { migrate = true }'
until_text "a new version does not leave its disk for another node" 'waits for node c1' conditions_of cache
must steppe job stop -purge -detach watcher
close_node s1
keeper late ''
until_text "new work still waits" 'the agent is older than' conditions_of late

upgrade c1
await runs_on late c1
for job in db cache; do until_text "after the upgrade, $job gets its new version" '^2$' version_in $job; done
expect_text "with its volume" '^start end start ' rows_of db
expect_text "or its disk" '^kept$' in_task cache 'cat /local/note'
until_text "and the condition ends" '^$' of_node
end_test
