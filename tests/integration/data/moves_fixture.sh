#!/usr/bin/env bash
# A node starts with the records of tests/data/moved-copies-1.tar.xz, and finds their files again by name.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
record_files() { on c1 ls -A /var/lib/steppe/client/host_volumes_copies; }
copy_state() { query "node/$(node_id c1)" '.Attributes["unique.storage.copy.default/notes"]'; }

form_cluster s1
keeper notes "$(named_volume notes)"
await runs_on notes s1

join_hosts c1
must on c1 tar -C /var/lib/steppe -xf /src/tests/data/moved-copies-1.tar.xz
must on c1 mkdir -p /var/lib/steppe/containers/volumes/default # The owner has deleted the old copy from here.
stored=$(record_files)
must on c1 sync -f /var/lib/steppe
power_off c1
power_on c1
until_text "the node knows that its copy has moved" '^moved 0bccf126-64b0-4c29-8c6f-3f12542cb804$' copy_state
await node_is c1 ready

# Under another name, the old record would stay, and keep tasks off after the next restart.
expect "a volume of that name moves to it" steppe volume move -node s1 notes c1
until_text "and has a new record" '^arrived ' copy_state
expect "which has replaced the stored one" test "$(record_files)" = "$stored"
end_test
