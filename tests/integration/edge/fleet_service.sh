#!/usr/bin/env bash
# (long) A service with an instance on each device is a fleet too: a device that fails goes back alone, and a bad version stops.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/releases.sh
form_cluster s1
close_node s1
client_settings='edge = true
  edge_ping_interval = "2s"' join_hosts c1 c2 c3

# service_of NAME: prints the job, with one instance on each device.
service_of() {
  job_of "$1" | sed 's/group "g" {/meta { steppe_max_failures = "1" }\n&\ncount = 3\nconstraint { distinct_hosts = true }/'
}
deploy() { service_of "$1" | steppe job run "${@:2}" -; }
publish one
publish two '[ $DEVICE != c2 ] || exit 3'
publish bad 'exit 1'
must deploy one

expect "a version that fails on one device is deployed" deploy two
until_text "that device goes back alone" '^c1=1/current c2=0/left-behind c3=1/current$' devices
expect_text "the job keeps the version" '^1$' query job/app .Version

expect_text "a bad version fails" 'Version 2 failed' not deploy bad
until_text "the sound devices run the good version again" '^c1=[13]/current c2=.* c3=[13]/current$' devices
expect_text "no more devices than the limit and one have run it" '^[12]$' grep -c bad log/starts
until_text "each device runs one instance" '^c1 c2 c3$' \
  query job/app/allocations 'map(select(.ClientStatus == "running") | .NodeName) | sort | join(" ")'

must steppe alloc signal -s SIGKILL "$(query job/app/allocations 'map(select(.NodeName == "c3" and .ClientStatus == "running"))[0].ID')"
until_text "a device is listed while it awaits rescheduling" 'c3 +online +<none> .* failing' steppe job devices app
end_test
