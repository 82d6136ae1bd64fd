#!/usr/bin/env bash
# A floating address is refused with its cause, has its own ports and no others, and is never the node's own.
disk_type=folder
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_floating.sh
form_cluster s1

refused "a node's address is refused" 'address of node s1' steppe address add 10.96.0.1
refused "so is one in use" 'in use by .* 02:00:00:00:00:fe' steppe address add $gateway
refused "also of IPv6" 'in use by .* 02:00:00:00:00:fe' steppe address add fd96::fe
refused "and one of another network" "no node's network.*10.96.0.0/24" steppe address add 10.97.0.1
refused "and the broadcast address" broadcast steppe address add 10.96.0.255
refused "and a prefix" 'without a prefix length' steppe address add 10.96.0.100/24
refused "and an unknown namespace" 'does not exist' steppe address add -namespace red 10.96.0.100

places=('bridge4 10.96.0.100 bridge 7000' 'host4 10.96.0.101 host 7001' 'bridge6 fd96::100 bridge 7002' 'host6 fd96::101 host 7003')
for place in "${places[@]}"; do
  read -r name ip mode port <<<"$place"
  floating_job "$name" "$ip" "$mode" "$port"
  must steppe address add "$ip"
  must steppe job run -detach "$name.hcl"
done
must steppe address add 10.96.0.102
web='echo served >/tmp/index.html; exec httpd -f -p 80 -h /tmp'
submit mapped docker "$(container "$web")"$'\nports = ["p"]' '' \
  $'meta { steppe_address = "10.96.0.102" }\nnetwork {\nport "p" {\nstatic = 7004\nto = 80\n}\n}'

must steppe namespace apply red
must steppe address add -namespace red 10.96.0.103
cat >compose.yaml <<YAML
name: shop
services:
  web:
    image: busybox
    command: [sh, -c, "$web"]
    ports: ["7005:80"]
    x-steppe: {address: 10.96.0.103}
YAML
must steppe compose up -namespace red -detach

for place in "${places[@]}"; do
  read -r name ip mode port <<<"$place"
  for transport in tcp udp; do until_text "$name answers by $transport" '^s1$' ask $transport "$ip" "$port"; done
done
until_text "a container's own port answers" served curl -sm 1 10.96.0.102:7004
until_text "and a Compose service's" served curl -sm 1 10.96.0.103:7005
until_text "also to its node" served on s1 curl -sm 1 10.96.0.103:7005
until_text "and to a task there" served in_task mapped 'timeout 2 wget -qO- 10.96.0.103:7005'
expect_text "another namespace's port is closed there" 'timed out' ask tcp 10.96.0.103 7000
until_text "the list names the holder" '10.96.0.100 +default +bridge4 +s1 +held' steppe address list

# The route back to this asker leaves from another address of the node.
must on s1 sh -ec 'ip addr add 10.95.0.1/32 dev eth0; ip route add 10.95.0.254 dev eth0 src 10.95.0.1
  ip addr add fd95::1/128 dev eth0 nodad; ip route add fd95::fe dev eth0 src fd95::1'
must sh -ec 'ip addr add 10.95.0.254/24 dev lan; ip addr add fd95::fe/64 dev lan nodad'
for place in "${places[@]}"; do
  read -r name ip mode port <<<"$place"
  [[ $ip == *:* ]] && asker=fd95::fe || asker=10.95.0.254
  until_text "$name answers another network's UDP from its address" "^$ip\$" "$peer" ask-from $asker "$port" "$ip"
done
until_text "and from the node's, if that is asked next" '^10.96.0.101 10.95.0.1 10.96.0.101$' \
  "$peer" ask-from 10.95.0.254 7001 10.96.0.101 10.95.0.1 10.96.0.101
until_text "the node gets its UDP answer too" '^s1$' on s1 "$peer" ask udp 10.96.0.101 7001
until_text "and so does a task on a bridge" '^s1$' in_task bridge4 "$peer ask udp 10.96.0.101 7001"

# Port 7000 now has four owners on the node. It is private on the node's own address and on one floating address.
for ip in 10.96.0.105 10.96.0.106; do must steppe address add $ip; done
submit plain raw_exec "$(shell "exec $peer serve plain 7000")" '' \
  $'meta { steppe_private_ports = "p" }\nnetwork {\nport "p" { static = 7000 }\n}'
floating_job private 10.96.0.105 bridge 7000
sed -i 's/^ *meta { \(.*\) }/meta {\n\1\nsteppe_private_ports = "p"\n}/' private.hcl
must steppe job run -detach private.hcl
# shared_service NAME PORT
shared_service() {
  printf '  %s: {image: busybox, init: true, ports: ["%s:80"], x-steppe: {address: 10.96.0.106},\n' "$1" "$2"
  printf '    command: [sh, -c, "echo %s >/tmp/index.html; exec httpd -f -p 80 -h /tmp"]}\n' "$1"
}
{ printf 'name: pair\nservices:\n'; shared_service one 7000; shared_service two 7001; } >pair.yaml
must steppe compose up -f pair.yaml -detach
until_text "a job has the port on the node's own address" '^plain$' on s1 "$peer" ask tcp 10.96.0.1 7000
until_text "and a service at its floating address" '^one$' curl -sm 1 10.96.0.106:7000
until_text "which a second service shares" '^two$' curl -sm 1 10.96.0.106:7001
until_text "a member reaches an address's private port" '^s1$' on s1 "$peer" ask tcp 10.96.0.105 7000
expect_text "a stranger does not" 'timed out' ask tcp 10.96.0.105 7000
expect_text "nor the node's" 'timed out' ask tcp 10.96.0.1 7000
expect_text "which closes no other address's port" '^s1$' ask tcp 10.96.0.100 7000
expect_text "compose ps shows the address's port" '10.96.0.106:7000->80' steppe compose ps -f pair.yaml
expect_text "and so does the job's status" '10.96.0.100:7000' steppe status bridge4
shared_service three 7001 >>pair.yaml
refused "two services cannot have one port there" 'two has port 7001 of 10.96.0.106' steppe compose up -f pair.yaml -detach

floating_job second 10.96.0.100 host 7010
refused "a second job is refused" 'job "bridge4" has 10.96.0.100' steppe job run second.hcl
refused "and another namespace" 'not declared for the namespace red' steppe job run -namespace red second.hcl
refused "an address in use is not removed" 'job "bridge4"' steppe address remove 10.96.0.100
team=$(token_with red 'namespace "red" { policy = "write" }')
refused "a team declares none" 'Permission denied' steppe address add -token "$team" -namespace red 10.96.0.104
lacks "and sees only its own" default steppe address list -token "$team"

on s1 timeout 300 ip -o monitor address >changes &
stop_agent_on s1 KILL
until_text "it answers without an agent" '^s1$' ask tcp 10.96.0.100 7000
start_agent_on s1
await steppe job stop -detach host6
await not has_address s1 fd96::101
until_text "a stopped job's address goes" 'Deleted.*fd96::101' cat changes
lacks "the others have stayed through the restart" 'Deleted.*(10.96.0.10|fd96::100)' cat changes
expect "an unused address is removed" steppe address remove fd96::101
lacks "the node does not advertise them" '10\.96\.0\.10[0-9]|fd96::10' api "node/$(node_id s1)"
expect_text "nor sends from them" 'src 10.96.0.1 ' on s1 ip route get $gateway
expect_text "in IPv6 neither" 'src fd96::a1 ' on s1 ip route get fd96::102
expect_text "an address's private port is still closed" 'timed out' ask tcp 10.96.0.105 7000
expect_text "and an open one open" '^s1$' ask tcp 10.96.0.100 7000
end_test
