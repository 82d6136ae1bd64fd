#!/usr/bin/env bash
# The cluster switches hosts on: wake-on-LAN from the right network, Redfish and its failures, the quorum, and the web UI.
. /src/tests/integration/lib/redfish.sh
. /src/tests/integration/lib/site.sh
server_settings=$short_heartbeats
machine() { steppe machine "$@"; }

# c1 and c2 are on another network, behind a router.
ip link add far up type bridge
ip addr add 10.97.0.254/24 dev far
sysctl -qw net.ipv4.ip_forward=1
form_cluster s1
for number in 1 2; do
  add_host c$number
  ip link set to-c$number master far
  on c$number sh -c "ip -4 addr flush dev eth0; ip addr add 10.97.0.$number/24 dev eth0; ip route replace default via 10.97.0.254"
  enroll c$number join "$(join_token client)"
  await node_is c$number ready
done

# Prints the bridge, the sender, the destination and the payload of each UDP packet to port 9.
python3 -uc 'import socket
raw = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(0x0800))
print("listening")
while True:
    frame, (link, *_) = raw.recvfrom(2048)
    if frame[23] == 17 and frame[36:38] == b"\0\x09":
        print(link, socket.inet_ntoa(frame[26:30]), frame[:6].hex(), frame[42:].hex())' >packets &
disown
await grep -q listening packets
packets() { grep -v listening packets | tr -d '\0' | sort -u; }
magic="ffffffffffff$(printf '0200000000c2%.0s' {1..16})"

power_off c2
expect_text "a neighbour sends wake-on-LAN" '^Wake-on-LAN for c2 was sent by c1 on eth0$' machine poweron c2
await grep -q far packets
expect "it is right byte for byte, and only on that network" test "$(packets)" = "far 10.97.0.1 ffffffffffff $magic"

await node_is c2 down
expect_text "a machine that is down cannot cycle itself" 'cannot give itself a cold start \(it is down\)' machine powercycle c2
expect_text "nor can a host" 'not an appliance node' machine powercycle c1
must steppe system gc
expect_text "a collected node is remembered" '^c2 +absent +wake-on-lan +02:00:00:00:00:c2$' machine power list
expect_text "and can be woken" 'sent by c1' machine poweron -node c2
expect_text "without a neighbour the cause is given" 'no node of the datacenter dc1 can send .* 10.97.0.1' machine poweron c1
expect_text "an unknown machine is named" 'there is no machine "nowhere"' machine poweron nowhere

# Redfish.
mkdir bmc
printf '#!/bin/sh\nsleep 1000 &\necho $! >%s/bmc/pid\n' "$work" >bmc/start
chmod +x bmc/start
start_controller bmc
echo open-sesame >password
set_controller() { machine power set c2 -redfish "$controller" -user admin "$@"; }
resets() { xargs <bmc/resets; }

expect_text "a wrong password is refused" 'refuses the user name or the password' set_controller -password-file - <<<wrong
expect_text "so is plain HTTP" 'https://HOST' machine power set c2 -redfish "http://$gateway" -user admin -password-file password
expect_text "the certificate is pinned at first use" 'pinned as sha256//' set_controller -password-file password
first_pin=$(grep -o 'sha256//.*' "$work/out")
expect_text "it is powered on" 'switches it on$' machine poweron c2
expect_text "but not twice" 'on already' machine poweron c2
expect_text "and cycled" 'switches it off and on' machine powercycle c2
expect_text "by these requests" '^On ForceOff On$' resets

api power >listed
expect "the API does not show the password" not grep -q open-sesame listed
expect "nor does the server's disk hold it" not on s1 grep -rqa open-sesame /var/lib/steppe

stop_controller
expect_text "a controller that is away gives its cause" "the controller $controller: it cannot be reached: .*refused" machine poweron c2
: >bmc/controller.log
start_controller bmc
expect_text "so does another certificate" 'its certificate has changed' machine powercycle c2
new_pin=$(grep -o 'with the pin sha256//[^)]*' "$work/out" | cut -d' ' -f4)
expect_text "also when the controller is set again" 'its certificate has changed' set_controller -password-file password
expect "it has not been sent a request" not grep -q Systems bmc/controller.log
expect "the new pin differs" test "$new_pin" != "$first_pin"
must machine power set c2 -pin "$new_pin"
expect_text "with it, the stored password works" 'on already' machine poweron c2
expect_text "a second machine on the same system is warned of" 'Warning: c2 is switched by the same system' \
  machine power set twin -redfish "$controller" -user admin -password-file password
must machine power remove twin

# The quorum, and rights.
must machine power set s1 -redfish "$controller" -user admin -password-file password
refused "the cycle of a server that the quorum needs takes consent" 'The quorum needs this server' machine powercycle s1 </dev/null
expect_text "so far nothing was sent" '^On ForceOff On$' resets
expect_text "the leader is reset by one request" 'resets it' machine powercycle -yes s1

printf 'agent { policy = "write" }\nnode { policy = "write" }\noperator { policy = "write" }\n' >operator.hcl
must steppe acl policy apply operator operator.hcl
token=$(steppe acl token create -policy operator -json | jq -r .SecretID)
for verb in poweron powercycle 'power remove'; do
  # shellcheck disable=SC2086 # it has several words
  NOMAD_TOKEN=$token expect_text "$verb needs a management token" 'Permission denied' machine $verb c2
done

kill "$(cat bmc/pid)"
STEPPE_ADDR=$NOMAD_ADDR expect "the web UI has the buttons" node /src/agent/ui/tests/power.js c2 s1
expect_text "and its request has arrived" 'ForceRestart On$' resets

must machine power remove c2
expect_text "a removed machine is forgotten" '^c1 s1$' query power 'map(.Name) | join(" ")'
end_test
