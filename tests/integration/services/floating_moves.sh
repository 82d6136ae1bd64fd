#!/usr/bin/env bash
# A job and a project take their floating addresses along without a failed request, also from a node with several cards.
disk_type=folder
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_floating.sh
server_settings=$short_heartbeats
form_cluster s1 c1
for ip in 10.96.0.100 10.96.0.101; do must steppe address add $ip; done

# c1 also answers on a second card and on a macvlan.
ip link add also-c1 master lan up type veth peer name eth1 address 02:00:00:00:01:c1 netns "${host_init[c1]}"
must on c1 sh -ec 'ip addr add 10.96.0.111/24 dev eth1 metric 600; ip link set eth1 up'
on c1 ip link add mac0 link eth0 up type macvlan 2>/dev/null || echo 'SKIPPED a macvlan: the kernel has none'

# Both need 3 s to listen, and have no canary. The project's front asks a service without an address.
run_job() {
  start_delay=$1 floating_job slow 10.96.0.100 bridge 7000 'update { min_healthy_time = "1s" }'
  must steppe job run -detach slow.hcl
}
cat >compose.yaml <<'YAML'
name: shop
services:
  front:
    image: busybox
    init: true
    command: [sh, -c, 'sleep 3; exec nc -ll -p 80 -e nc back 80']
    ports: ["7000:80"]
    x-steppe: {address: 10.96.0.101}
  side:
    image: busybox
    init: true
    command: [sh, -c, 'echo side >/tmp/index.html; exec httpd -f -p 80 -h /tmp']
    ports: ["7001:80"]
    deploy: {update_config: {order: start-first}}
    x-steppe: {address: 10.96.0.101}
  back:
    image: busybox
    init: true
    command: [sh, -c, 'echo back >/tmp/index.html; exec httpd -f -p 80 -h /tmp']
YAML
must steppe node eligibility -disable "$(node_id s1)"
run_job 3
must steppe compose up -detach
until_text "the job answers" '^c1$' ask tcp 10.96.0.100 7000
until_text "and the project, at the same port" '^back$' curl -sm 1 10.96.0.101:7000

has_settled() {
  [ "$(query allocations 'all(.ClientStatus == if .DesiredStatus == "run" then "running" else "complete" end)')" = true ]
}
has_replaced() { [ "$(live slow ID)" != "$1" ] && has_settled; }
# without_failure WHAT COMMAND...: the command replaces the job's allocation.
without_failure() {
  local old visitors=()
  old=$(live slow ID)
  rm -f enough
  "$peer" visit 10.96.0.100 7000 enough >job.visits &
  visitors+=($!)
  until [ -e enough ]; do
    for port in 7000 7001; do curl -sm 10 10.96.0.101:$port || echo "failed: $? at $port"; done
    sleep 0.1
  done >project.visits &
  visitors+=($!)

  must "${@:2}"
  await has_replaced "$old"
  touch enough
  wait "${visitors[@]}"
  lacks "$1 fails none of $(cat ./*.visits | wc -l) requests" failed sh -c 'sort ./*.visits | uniq -c'
}

without_failure "alloc stop on one node" steppe alloc stop -detach "$(live slow ID)"
update_both() { run_job 2 && sed -i 's/echo side/sleep 2; echo newer/' compose.yaml && steppe compose up; }
without_failure "an update on one node" update_both
expect_text "which has reached the project" '^newer$' curl -sm 1 10.96.0.101:7001
must steppe node eligibility -enable "$(node_id s1)"
without_failure "a drain" steppe node drain -enable -yes "$(node_id c1)"
expect "which has moved both" eval 'has_address s1 10.96.0.100 && has_address s1 10.96.0.101'
lacks "no successor has waited" 'Waiting for the previous' eval 'events_of slow; events_of shop'
lacks "the other cards are no strangers" 'another device' steppe address list

must steppe job stop -detach shop
must steppe node eligibility -enable "$(node_id c1)"
must steppe node eligibility -disable "$(node_id s1)"
must steppe alloc stop -detach "$(live slow ID)"
until_text "the job returns" '^c1$' ask tcp 10.96.0.100 7000
await not has_address s1 10.96.0.100
until_text "and the servers know" 'slow +c1 +held' steppe address list
must steppe node eligibility -enable "$(node_id s1)"
stop_agent_on c1 KILL
until_text "a successor overrules all cards of a node without an agent" '^s1$' ask tcp 10.96.0.100 7000
until_text "and health names that node" 'address-conflict: .*node c1 still answers' conditions_of slow

# The API stays reachable at the old address.
renumber() { must on s1 sh -ec "ip -4 addr flush dev eth0; ip addr add $1 dev eth0; ip route replace 10.96.0.0/24 dev eth0"; }
must on c1 sh -ec 'ip link set eth0 down; ip link set eth1 down'
must on s1 ip addr add 10.96.0.1/32 dev lo
renumber 10.97.0.1/24
until_text "after a move to another subnet, health says to change the address" \
  'address-unanswered: .*network 10.96.0.0/24, and the ready nodes are on 10.97.0.0/24.*change the address: .*address add IP' \
  conditions_of slow

must steppe alloc stop -detach "$(alloc_of slow)"
renumber 10.96.0.1/23
until_text "with another prefix length, it says to declare it again" 'Declare it again with .*address add 10.96.0.100' conditions_of slow
must steppe address add 10.96.0.100
run_job 0
until_text "which helps" '^s1$' ask tcp 10.96.0.100 7000
end_test
