#!/usr/bin/env bash
# A device whose agent has the former update protocol takes updates from new servers: it downloads first and honours its lock.
# shellcheck disable=SC2034 # lib/previous_release.sh reads it
from_release=bc8899df
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/previous_release.sh
. /src/tests/integration/lib/releases.sh
need_previous_package
must dpkg-deb -x "$previous_package" previous
job_type=system
form_cluster s1
close_node s1
program["c1"]=$work/previous/usr/bin/steppe
client_settings='edge = true
  edge_ping_interval = "2s"' join_hosts c1
publish one
must release one

touch holding
on c1 sh -c 'exec 9>>"$0"; flock 9; echo mixing >&9; while [ -e holding ]; do sleep 0.1; done' \
  "/var/lib/steppe/alloc/$(live app ID)/alloc/update.lock" &
await in_task app 'grep mixing /alloc/update.lock'
publish two
must release two -detach
until_text "an update waits for the lock" 'update lock \(mixing\)' steppe job devices app
expect_text "the old version runs meanwhile" '^one$' starts
rm holding
until_text "the device takes the version when the lock is free" 'c1 +online +1 +1 +current' steppe job devices app

publish bad 'exit 1'
expect_text "a bad version fails" 'Version 2 failed' not release bad
until_text "the device is back on the good one" 'c1 +online +3 +3 +current' steppe job devices app

before=$(starts)
expect_text "so does one that cannot be downloaded" 'Version 4 was not downloaded' not release missing
expect_text "which has stopped no task" "^$before$" starts
end_test
