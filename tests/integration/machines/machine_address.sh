#!/usr/bin/env bash
# A DHCP server hands out an address that another machine has, and a router answers for all: real dhcpcd and dnsmasq in namespaces (long)
set -uo pipefail
[ "${1:-}" = inside ] || exec unshare --net --mount --uts "$0" inside
. "$(dirname "$0")/../lib/agent.sh"
on_exit 'kill $(jobs -p) 2>/dev/null; wait 2>/dev/null; [ $failures = 0 ] || cat "$work"/*.log; rm -rf "$work"'
mount -t tmpfs tmpfs /run; mkdir -p /run/sources/{proc,sys/firmware/qemu_fw_cfg/by_name/opt/steppe/config}
mount -t tmpfs tmpfs /var/lib; mkdir -p /var/lib/dhcpcd
echo 'console=ttyS0' >/run/sources/proc/cmdline
echo 'version = 1' >/run/sources/sys/firmware/qemu_fw_cfg/by_name/opt/steppe/config/raw

unshare --net sleep 600 & server=$!
unshare --net sleep 600 & other=$!
at() { nsenter --net="/proc/$1/ns/net" "${@:2}"; }
for side in $server $other; do until [ "$(readlink "/proc/$side/ns/net")" != "$(readlink /proc/self/ns/net)" ]; do sleep 0.05; done; done
# link NUMBER: ethNUMBER, whose server offers 192.168.7NUMBER.50 first, without looking.
link() {
  ip link add "eth$1" address "02:00:00:00:00:0$1" type veth peer name "far$1" netns $server
  at $server ip link add "lan$1" type bridge
  at $server ip link set "far$1" master "lan$1" up
  at $server ip addr add "192.168.7$1.1/24" dev "lan$1"; at $server ip link set "lan$1" up
  nsenter --net=/proc/$server/ns/net dnsmasq --no-daemon --no-ping --port=0 --user=root --pid-file= --bind-interfaces --dhcp-leasefile="$work/leases$1" --interface="lan$1" \
    --dhcp-range="192.168.7$1.51,192.168.7$1.59,1h" --dhcp-host="02:00:00:00:00:0$1,192.168.7$1.50" >"$work/server$1.log" 2>&1 &
}

link 0
at $server ip addr add 192.168.70.50/32 dev lo
"$bin/steppe-node" machine -root /run/sources -agent "$bin/steppe" -run /run/node -kind veth >"$work/node.log" 2>&1 &
until_text "a link gets its address, for which the router answers, too" 'inet 192\.168\.70\.50/24' ip addr show eth0

at $server ip link add near type veth peer name eth0 netns $other
at $other ip addr add 192.168.71.50/24 dev eth0; at $other ip link set eth0 up
link 1
at $server ip link set near master lan1 up
until_text "an address that another machine has is noticed" 'another machine has the address.*192\.168\.71\.50' cat "$work/node.log"
until_text "it is declined" 'DHCPDECLINE.*192\.168\.71\.50' cat "$work/server1.log"
until_text "and another one taken" 'inet 192\.168\.71\.5[1-9]/24' ip addr show eth1
expect "the first is gone" test -z "$(ip addr show eth1 | grep '192\.168\.71\.50/')"
expect_text "the other link has kept its own" 'inet 192\.168\.70\.50/24' ip addr show eth0
expect "about which nothing was said" test "$(grep -c 'another machine has' "$work/node.log")" = 1
end_test
