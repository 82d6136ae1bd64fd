#!/usr/bin/env bash
# The ingress reaches nodes behind NAT, each device has its own name and login, and "served" means an answer in HTTP.
. "$(dirname "$0")/../lib/relayed_site.sh"
server_settings=$short_heartbeats
form_cluster s1
join_behind_nat c4 192.168.8.4
# Two devices have the same address in their homes, and the third is on the ingress's network.
client_settings=$'edge = true\nedge_ping_interval = "2s"\nnode_pool = "field"'
join_behind_nat c1
join_behind_nat c2
join_hosts c3
start_ingress s1

run_site rig c4
mkdir meter
cat >meter/compose.yaml <<'YAML'
services:
  page:
    image: busybox:1
    stop_signal: SIGKILL
    restart: always
    command: [sh, -c, "test ! -e /alloc/broken || exit 1; echo page of $$STEPPE_NODE_NAME >/tmp/index.html; exec httpd -f -h /tmp"]
    labels: {steppe.https: "$${node.unique.name}.devices.internal:80 login"}
YAML
login_of() { echo "owner:$(/tmp/acme/usr/bin/caddy hash-password --plaintext "secret-$1")"; }
for device in c1 c2; do must steppe var put "nomad/nodes/$device/meter" "ingress_login=$(login_of $device)"; done
sed 's/:80 login/:80, login/' meter/compose.yaml >comma.yaml
refused "a comma before the option is refused" 'write a space before "login"' steppe compose up -f comma.yaml -p comma -d
must steppe compose up -f meter/compose.yaml -node-pool field -every-node

# mute NAME SCRIPT: its route leads to that program.
mute() {
  submit "$1" docker "$(container "$2")" '' "$(pinned_to s1)
    network {
      mode = \"bridge\"
      port \"http\" { to = 80 }
    }
    service {
      name = \"$1\"
      port = \"http\"
      tags = [\"steppe.https=$1.internal\"]
      ${3:-}
    }"
}
mute shell 'exec nc -ll -p 80 -e echo SSH-2.0-example'
mute silent 'exec nc -ll -p 80 -e sleep 60'

until_text "a node behind NAT serves its route" '^c4 200' ask rig.internal
until_text "and status says how" 'rig.internal .* served \(relayed\)' steppe ingress status
expect_text "the relay has a connection of its own" '^2$' connections_of c4

until_text "a device without a login is closed" 'route-refused: .*nomad/nodes/c3/meter has ingress_login' conditions_of meter
expect "and gets no certificate" not curl -sSk -m 5 --resolve "c3.devices.internal:443:$front" https://c3.devices.internal
must steppe var put nomad/nodes/c3 ingress_login=owner:secret-c3
until_text "a plain password is refused" 'c3.devices.internal .* refused .*bcrypt' steppe ingress status
must steppe var put -force nomad/nodes/c3 "ingress_login=$(login_of c3)"

for device in c1 c2 c3; do
  until_text "$device's login opens its page" "^page of $device +200" ask "$device.devices.internal" -u "owner:secret-$device"
  expect_text "it asks for one" ' 401' ask "$device.devices.internal"
done
for pair in c1:c2 c2:c3 c3:c1; do
  expect_text "${pair%:*}'s login does not open ${pair#*:}" ' 401' ask "${pair#*:}.devices.internal" -u "owner:secret-${pair%:*}"
done
expect_text "nor by its own handshake" ' 401' ask c1.devices.internal -u owner:secret-c1 -H 'Host: c2.devices.internal'
until_text "a device behind NAT is relayed" '^served relayed$' state_of c1.devices.internal
until_text "one that the ingress reaches is not" '^served$' state_of c3.devices.internal

# A reload ends the visitors' connections, and none is due now.
expect "a streamed answer arrives unbuffered" "$streaming_site" stream "$front" rig.internal
expect "a WebSocket too" "$streaming_site" socket "$front" rig.internal

# Another team names the device's address and port, and a socket of the relay, as those of its own service.
must steppe namespace apply other
team=$(token_with other 'namespace "other" { policy = "write" }')
read -r device_address device_port < <(query service/meter-page 'map(select(.Address == "192.168.8.2"))[0] | "\(.Address) \(.Port)"')
socket=$(steppe alloc exec -namespace steppe -i=false -t=false -job ingress sh -c 'ls /secrets/relay-*' | head -n 1)
expect_text "the ingress's task has the sockets" '^/secrets/relay-' echo "$socket"
other_service() { printf 'service {\nname = "%s"\naddress = "%s"\nport = "%s"\ntags = ["steppe.https=%s.internal"]\n}\n' "$1" "$2" "$3" "$1"; }
job_file other docker "$(container 'ls /secrets /run; exec sleep 9999')" '' "$(pinned_to s1)
  $(other_service by-address "$device_address" "$device_port")
  $(other_service by-socket "unix/$socket" 80)"
must steppe job run -token "$team" -namespace other -detach other.hcl
until_text "its route to the device's address is refused" '^refused$' state_of by-address.internal
until_text "its route to the socket leads nowhere" '^ 50[23]' ask by-socket.internal
until_text "its task runs" '^/secrets' steppe alloc logs -namespace other -job other
lacks "and sees no socket" relay- steppe alloc logs -namespace other -job other
must steppe job stop -namespace other -purge -detach other

until_text "a port that speaks no HTTP is not served" 'route-unreachable: .*no answer in HTTP .*it speaks SSH' conditions_of shell
until_text "nor one that never replies" 'silent.internal .* unreachable .*it does not reply' steppe ingress status

reloads() { steppe alloc logs -namespace steppe -stderr -job ingress | grep -c 'Caddyfile report'; }
until_text "a purged job's name is gone" '^0$' query 'ingress?namespace=other' '.Jobs | length'
sleep 2
before=$(reloads)
unplug_from_nat c1
await node_is c1 disconnected
until_text "an offline device is shown so" '^offline$' state_of c1.devices.internal
expect_text "its page says so" 'This device is offline.* 503' ask c1.devices.internal -u owner:secret-c1
expect_text "but only behind its login" ' 401' ask c1.devices.internal
lacks "and it raises no alarm" 'route-' query 'conditions?pending=true&job_id=meter' '.Conditions[].Kind'
must ip link set to-c1 master lan up
set_address c1 "${address[c1]}"
until_text "it returns, on the ingress's network" '^page of c1 +200' ask c1.devices.internal -u owner:secret-c1
until_text "where the direct way is used" '^served$' state_of c1.devices.internal
expect "Caddy has not reloaded for any of that" test "$before" = "$(reloads)"

page=$(query job/meter/allocations 'map(select(.NodeName == "c3" and .ClientStatus == "running"))[0].ID')
must steppe alloc exec -i=false -t=false "$page" touch /alloc/broken
must steppe alloc signal -s SIGKILL "$page"
until_text "health names a device whose page stays down" 'task-.*c3' conditions_of meter

back_on_lan c4
until_text "a node that leaves its NAT is reached directly" '^served$' state_of rig.internal
expect_text "and answers" '^c4 200' ask rig.internal
expect_text "the folder with the sockets is mounted" '^[1-9]' on s1 grep -c caddy/secrets /proc/1/mountinfo
must steppe ingress disable -yes
until_text "the sockets keep no folder mounted" '^0$' on s1 grep -c caddy/secrets /proc/1/mountinfo
end_test
