#!/usr/bin/env bash
# (long) A floating address moves without a failed request, and has one holder after each outage, also without a server.
images=none
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_floating.sh
server_settings=$short_heartbeats
client_settings='reboot_wait = "2s"'
form_cluster s1 c1 c2
must steppe node eligibility -disable "$(node_id s1)"
declare -A ips=([four]=10.96.0.100 [six]=fd96::100) ports=([four]=7000 [six]=7001) modes=([four]=bridge [six]=host)

run_jobs() {
  for job in four six; do
    floating_job $job "${ips[$job]}" "${modes[$job]}" "${ports[$job]}" \
      $'update {\ncanary = 1\nmin_healthy_time = "1s"\n}\nmigrate { min_healthy_time = "1s" }'
    sed -i 's/attempts  = 0/delay = "5s"/; s/unlimited = false/unlimited = true/' $job.hcl
    must steppe job run -detach $job.hcl
  done
}
deployed() { [ "$(query deployments 'all(.Status == "successful")')" = true ]; }
holds_both() { has_address "$1" "${ips[four]}" && has_address "$1" "${ips[six]}"; }
# answers NAME HOST
answers() { for job in four six; do until_text "$1 ($job)" "^$2\$" ask tcp "${ips[$job]}" "${ports[$job]}"; done; }
# only_holder NAME HOST OTHER-HOST
only_holder() {
  await holds_both "$2"
  for job in four six; do await not has_address "$3" "${ips[$job]}"; done
  answers "$1" "$2"
}
begin_visits() {
  rm -f enough
  visitors=()
  for job in four six; do
    "$peer" visit "${ips[$job]}" "${ports[$job]}" enough >$job.visits &
    visitors+=($!)
    await test -s $job.visits
  done
}
end_visits() {
  touch enough
  wait "${visitors[@]}"
  lacks "$1 fails none of $(cat ./*.visits | wc -l) requests" failed sh -c 'sort ./*.visits | uniq -c'
}

for job in four six; do must steppe address add "${ips[$job]}"; done
must steppe node eligibility -disable "$(node_id c2)"
start_delay=2 run_jobs
only_holder "the first node has it" c1 c2
await deployed
refused "a second instance is refused" 'only one instance' steppe job scale four 2
must steppe node eligibility -enable "$(node_id c2)"

begin_visits
must steppe node drain -enable -yes "$(node_id c1)"
only_holder "a drain moves it" c2 c1
end_visits "the drain"
must steppe node eligibility -enable "$(node_id c1)"

begin_visits
run_jobs
for job in four six; do until_text "a canary is healthy" '^1$' query job/$job/deployment '.TaskGroups.g | .HealthyAllocs * .DesiredCanaries'; done
lacks "and has no visitors" c1 cat four.visits six.visits
for job in four six; do must steppe job promote -detach $job; done
only_holder "its promotion moves it" c1 c2
end_visits "the update"
await deployed

on c1 ip link set eth0 down
await not has_address c1 "${ips[four]}"
on c1 ip link set eth0 up
set_address c1 "${address[c1]}"
only_holder "it returns with the link" c1 c2

on c1 nft flush ruleset
until_text "its table returns after a reload of the firewall" "steppe-address-${ips[four]}" on c1 nft list tables
set_address c1 "${address[c1]}"
only_holder "and the address after a flush of the card" c1 c2

cut_link c1
answers "a successor replaces a node that is cut off" c2
until_text "the list follows" 'four +c2 +held' steppe address list
power_off s1
expect "the old node still has it" holds_both c1
restore_link c1
only_holder "the partition heals without a server" c2 c1

for host in c1 c2; do on $host sync -f /var/lib; done
power_off c1 c2
power_on c1 c2
only_holder "both boot without a server" c2 c1
power_on s1
for job in four six; do await runs_on $job c2; done
await node_is c1 ready

stop_agent_on c2 KILL
await holds_both c1
ip neigh flush dev lan
answers "a successor overrules a node without an agent" c1
until_text "health names that node" 'address-conflict: .*node c2 still answers' conditions_of four
expect_text "whose kernel will drop the address" 'valid_lft [0-9]+sec' on c2 ip addr show to "${ips[four]}"
start_agent_on c2
only_holder "its agent gives it up" c1 c2

for job in four six; do
  until_text "a holder's lifetime runs down" 'valid_lft 28.sec' on c1 ip addr show to "${ips[$job]}"
  until_text "and is renewed" 'valid_lft 29.sec' on c1 ip addr show to "${ips[$job]}"
done

on s1 ip addr add "${ips[four]}/24" dev eth0
until_text "health names a stranger" 'address-conflict: .*02:00:00:00:00:a1' conditions_of four
on s1 ip addr del "${ips[four]}/24" dev eth0
power_off c1 c2
until_text "and says when nobody holds it" 'address-unanswered: .*node c1 had it' conditions_of four
end_test
