#!/usr/bin/env bash
# steppe-node in namespaces of the test's own sends traffic over one of its uplinks: a card with DHCP, or a modem that the test sets up.
set -uo pipefail
[ "${1:-}" = inside ] || exec unshare --net --mount --uts "$0" inside
. "$(dirname "$0")/../lib/agent.sh"
on_exit 'kill $(jobs -p) 2>/dev/null; wait 2>/dev/null; rm -rf "$work"'
[ "$(id -u)" = 0 ] || skip_test "network namespaces need root"
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /var/lib
mkdir /var/lib/dhcpcd

unshare --net sleep 600 &
far=/proc/$!/ns/net
until_text "the far side has its namespace" '^apart$' bash -c "[ $far -ef /proc/self/ns/net ] || echo apart"
for link in eth0:70 eth1:71 wwan0:72; do
  ip link add "${link%:*}" type veth peer name "far${link#*:}" netns $!
  nsenter --net=$far ip address add "192.168.${link#*:}.1/24" dev "far${link#*:}"
  nsenter --net=$far ip link set "far${link#*:}" up
done
nsenter --net=$far dnsmasq -d -C /dev/null -p 0 --no-ping -l /run/leases -F set:a,192.168.70.50,192.168.70.59 \
  -F set:b,192.168.71.50,192.168.71.59 -O tag:a,option:dns-server,192.168.70.1 -O tag:b,option:dns-server,192.168.71.1 \
  2>"$work/dhcp.log" &

configure() { printf 'version = 1\nidentity { hostname = "rig-7" }\nnetwork {\n%b\n}\n' "$1" >/run/sources/efi/steppe.hcl; }
refuses() { configure "$2"; refused "$1" "$3" "$bin/steppe" machine validate /run/sources/efi/steppe.hcl; }
want() { printf %s "$1" >/run/node/network/wanted-uplink; }
uplinks() { tr '\n' , </run/node/network/uplinks; }
mkdir -p /run/sources/{proc,efi}
touch /run/sources/proc/cmdline

refuses "a metered link must be an uplink" 'metered = ["wwan0"]' 'wwan0 is not one of uplinks'
refuses "an uplink has one place" 'uplinks = ["eth0", "eth0"]' 'names eth0 twice'

configure 'uplinks = ["eth1", "eth0", "wwan0"]\nmetered = ["wwan0"]'
"$bin/steppe-node" machine -root /run/sources -agent "$bin/steppe" -run /run/node -kind veth >"$work/agent.log" 2>&1 &
node=$!
until_text "both cards are usable" '^eth1 usable in-use,eth0 usable,wwan0 metered,$' uplinks
expect_text "traffic takes the first uplink" 'via 192\.168\.71\.1 dev eth1' ip route get 192.0.2.1
until_text "whose name server comes first" '^nameserver 192\.168\.71\.1$' head -n 1 /run/node/network/resolv.conf.d/resolv.conf
expect_text "another card keeps its own network" 'dev eth0' ip route get 192.168.70.9
expect_text "and the sockets that are bound to it" 'via 192\.168\.70\.1 dev eth0' ip route get 192.0.2.1 oif eth0
expect_text "the modem is left alone" ' DOWN ' ip -br link show wwan0

ip link set wwan0 up
ip address add 192.168.72.2/24 dev wwan0
ip address add fd00:72::2/64 dev wwan0 nodad
ip route add default via 192.168.72.1
ip route add default via fd00:72::1
until_text "a job has set the modem up" 'wwan0 usable metered,$' uplinks
expect_text "its route takes no traffic, though it has the lowest metric" 'dev eth1' ip route get 192.0.2.1
until_text "nor IPv6, which the card lacks" 'dev lo|unreachable' bash -c 'ip route get 2001:db8::1 2>&1; true'
expect_text "but for a socket that is bound to it" 'via fd00:72::1 dev wwan0' ip route get 2001:db8::1 oif wwan0

want wwan0
until_text "the agent's choice counts" 'wwan0 usable metered in-use,$' uplinks
expect_text "for IPv4" 'dev wwan0' ip route get 192.0.2.1
expect_text "and for IPv6" 'dev wwan0' ip route get 2001:db8::1

want eth1
nsenter --net=$far ip link set far71 down
until_text "an uplink without a carrier is left" '^eth1,eth0 usable in-use,' uplinks
expect_text "for the next one" 'dev eth0' ip route get 192.0.2.1

configure ''
kill -HUP $node
until_text "without the setting, only the kernel's rules stay" '^3 2$' bash -c 'echo $(ip rule | wc -l) $(ip -6 rule | wc -l)'
expect_text "and no copied route" '^0$' bash -c 'ip route show table all | grep "table 4647" | wc -l'
end_test
