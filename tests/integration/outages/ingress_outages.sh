#!/usr/bin/env bash
# (long) On three hosts, the ingress outlives a drain, a reboot, a power cut, a partition, a lost quorum and the site's power.
# The heartbeats have their defaults. Times are printed, and not judged.
[ $$ = 1 ] || /src/tools/stand_ins/debian.py /tmp/acme caddy pebble || exit 1
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/floating_ingress.sh
. /src/tests/integration/lib/host_life.sh
use_cgroups
form_cluster s1 s2 s3
start_floating_ingress s2
run_pages
await voters_are s1 s2 s3
await_interval=1

# Sets $home to the ingress's host, and $others to the other two, of which the first gets the commands.
find_home() {
  home=$(ingress_nodes)
  mapfile -t others < <(printf '%s\n' s1 s2 s3 | grep -vx "$home")
  talk_to "${others[0]}"
}
has_one_holder() { until_text "$1, exactly one node answers for the address" '^1$' count_holders; }
is_whole() {
  local host
  for host in s1 s2 s3; do await node_is $host ready; done
  await voters_are s1 s2 s3
  until_text "$1, the site is served and copied" '^settled$' site_state || exit 1
  has_one_holder "$1"
  expect_text "and it has its first certificate" '^1$' certificates_issued
  lacks "and nothing is left for a person" 'data-split|failover-failed' conditions_of ingress
  find_home
}
has_left_home() { [[ $(ingress_nodes) =~ ^(${others[0]}|${others[1]})$ ]]; }

# fails_over EVENT COMMAND: the command takes the ingress's host away. The node's time is rounded down to a second.
fails_over() {
  local struck down
  start_visitor 5
  "$2" "$home"
  struck=$EPOCHSECONDS
  await node_is "$home" down
  down=$(query "node/$(node_id "$home")" .StatusUpdatedAt)
  await has_left_home
  until_text "after $1, another node serves" '^settled$' site_state
  stop_visitor "$1"
  echo "  the node counted as down after $((down - struck)) s, and the outage ended at most $(jq -s --argjson down "$down" '
    (map(select(.error).sent) | max) as $last | map(select(.sent > $last).ended) | (min - $down) * 10 | ceil / 10' visits) s later"
}
no_visit_fails() {
  stop_visitor "$1"
  expect_text "$1 fails no request" '^0$' failed_visits
}

is_whole "at first"

start_visitor
expect "the ingress's node is drained" steppe node drain -enable -yes -move-data "$(node_id "$home")"
expect "and the ingress has left it" has_left_home
open_node "$home"
is_whole "after a drain"
no_visit_fails "a drain"

# The agent ends its tasks on this signal as it does for its host's shutdown.
start_visitor
stop_agent_on "$home" USR2
must on "$home" sync -f /var/lib
power_off "$home"
power_on "$home"
await has_left_home
is_whole "after a reboot"
no_visit_fails "a reboot"

# The successor's host dies as soon as it is the home, and so before its first copy.
successor=$(copy_node)
third=$(printf '%s\n' "${others[@]}" | grep -vx "$successor")
home_is() { [ "$(query 'job/ingress/homes?namespace=steppe' '.Homes[0].Copies[0].NodeName')" = "$1" ]; }
talk_to "$third"
must steppe node drain -enable -yes -detach "$(node_id "$home")"
await_interval=0.02 await home_is "$successor"
power_off "$successor"
await node_is "$successor" down
until_text "a drain whose successor dies goes on to the third node" "^$third$" ingress_nodes
power_on "$successor"
must steppe node drain -disable -yes "$(node_id "$home")"
is_whole "after that drain"

fails_over "a power cut" power_off
start_visitor
power_on "$home"
is_whole "after the host's return"
no_visit_fails "that return"

fails_over "a partition" cut_link
start_visitor
restore_link "$home"
is_whole "after it has healed"
stop_visitor "the end of the partition"

# This outlasts the lease that another job with automatic failover would have.
start_visitor
for host in "${others[@]}"; do stop_agent_on "$host" KILL; done
sleep 40
has_one_holder "without a quorum"
for host in "${others[@]}"; do start_agent_on "$host"; done
is_whole "after a lost quorum"
no_visit_fails "a lost quorum"

# The hosts return without the servers' port, so that none finds a leader.
power_off s1 s2 s3
for host in s1 s2 s3; do
  boot_host $host
  must on $host nft 'add table inet mute; add chain inet mute in { type filter hook input priority 0; };
    add rule inet mute in iif eth0 tcp dport { 4646, 4647 } reject'
  start_agent_on $host
done
booted=$SECONDS
await visit $site_name -f -m 3
ok "after the site's power, it serves its last routes without servers, $((SECONDS - booted)) s after the boot"
expect_text "there is indeed no leader" '^""$|[Nn]o .*leader' on s1 curl -sSk https://127.0.0.1:4646/v1/status/leader
has_one_holder "without servers"
for host in s1 s2 s3; do must on $host nft delete table inet mute; done
is_whole "after the site's power"

must steppe ingress enable -floating-address 10.96.0.101
until_text "a record that points to its former address is named" "points to the floating address $floating" steppe health
point_names 10.96.0.101 $site_name
await not eval 'conditions_of pages | grep name-misdirected'
until_text "and the site answers at the new one" welcome visit $site_name
end_test
