#!/usr/bin/env bash
# (long) A floating address of the previous release moves between old and new agents, and then has its own ports.
disk_type=folder images=none
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_floating.sh
. /src/tests/integration/lib/previous_release.sh
need_previous_package
must dpkg-deb -x "$previous_package" previous
program["s1"]=$work/previous/usr/bin/steppe program["c1"]=$work/previous/usr/bin/steppe
form_cluster s1 c1

upgrade() {
  stop_agent_on "$1"
  program[$1]=$bin/steppe
  start_agent_on "$1"
  await eval "query node/\$(node_id $1) .Attributes | grep -q floating_ports"
}
# move_to HOST OTHER-HOST
move_to() {
  must steppe node eligibility -enable "$(node_id "$1")"
  must steppe node drain -enable -yes "$(node_id "$2")"
}

must steppe node eligibility -disable "$(node_id s1)"
for ip in 10.96.0.100 10.96.0.101; do must steppe address add $ip; done
floating_job first 10.96.0.100 bridge 7000 'update { min_healthy_time = "1s" }'
must steppe job run -detach first.hcl
until_text "it answers before the upgrade" '^c1$' ask tcp 10.96.0.100 7000

upgrade s1
move_to s1 c1
until_text "a new agent takes it from an old one" '^s1$' ask tcp 10.96.0.100 7000
move_to c1 s1
until_text "and an old one from a new one" '^c1$' ask tcp 10.96.0.100 7000

upgrade c1
until_text "the upgraded agent holds it" 'first +c1 +held' steppe address list
floating_job second 10.96.0.101 bridge 7000
must steppe job run -detach second.hcl
until_text "a second address has the same port there" '^c1$' ask tcp 10.96.0.101 7000
expect_text "beside the allocation from before" '^c1$' ask tcp 10.96.0.100 7000
end_test
