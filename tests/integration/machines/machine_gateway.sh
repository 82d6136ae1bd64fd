#!/usr/bin/env bash
# steppe-node in namespaces: a gateway outside the link's prefix, a route that the kernel refuses, and link-local DNS servers.
set -uo pipefail
[ "${1:-}" = inside ] || exec unshare --net --mount --uts "$0" inside
. "$(dirname "$0")/../lib/agent.sh"
on_exit 'kill $(jobs -p) 2>/dev/null; wait 2>/dev/null; [ $failures = 0 ] || cat "$work"/*.log; rm -rf "$work"'
[ "$(id -u)" = 0 ] || skip_test "network namespaces need root"
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /var/lib
mkdir -p /run/sources/{proc,sys/firmware/qemu_fw_cfg/by_name/opt/steppe/config} /var/lib/dhcpcd

unshare --net sleep 600 &
provider=$!
outside() { nsenter "--net=/proc/$provider/ns/net" "$@"; }
until [ "$(readlink "/proc/$provider/ns/net")" != "$(readlink /proc/self/ns/net)" ]; do sleep 0.05; done
for number in 0 1; do
  ip link add "eth$number" type veth peer name "far$number" netns $provider
  outside ip link set "far$number" up
done

# The provider's gateways, and a host behind them.
outside ip link set lo up
for address in 198.51.100.1 2001:db8:1::1; do outside ip address add $address dev far0; done
for address in 192.0.2.80 2001:db8:80::80; do outside ip address add $address dev lo; done
for address in 203.0.113.7 2001:db8:7::7; do outside ip route add $address dev far0; done
nsenter "--net=/proc/$provider/ns/net" busybox httpd -f -p 8000 -h "$work" &
echo hello >"$work/index.html"

# A home router, which announces its link-local address as the DNS server.
outside ip address add fe80::53/64 dev far1 nodad
outside ip address add fd00:71::1/64 dev far1 nodad
nsenter "--net=/proc/$provider/ns/net" dnsmasq --no-daemon --conf-file=/dev/null --port=0 --user=root --pid-file= \
  --interface=far1 --dhcp-range=fd00:71::,ra-only --ra-param=far1,4,0 '--dhcp-option=option6:dns-server,[fe80::53]' \
  --dhcp-leasefile="$work/leases" >"$work/router.log" 2>&1 &

echo console=ttyS0 >/run/sources/proc/cmdline
cat >/run/sources/sys/firmware/qemu_fw_cfg/by_name/opt/steppe/config/raw <<'HCL'
version = 1
identity { hostname = "rented" }
network {
  dns = ["fe80::1"]
  link "main" {
    name      = "eth0"
    dhcp      = false
    addresses = ["203.0.113.7/32", "2001:db8:7::7/128"]
    gateway   = "198.51.100.1"
    gateway6  = "2001:db8:1::1"
    route "2001:db8:9::/48" { gateway = "ff02::1" }
  }
}
HCL

# PID 1 shows these notices on the console.
python3 -uc 'import socket
notices = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
notices.bind("/run/notices")
while True: print(notices.recv(4096).decode())' >"$work/console.log" &
until [ -S /run/notices ]; do sleep 0.05; done
NOTIFY_SOCKET=/run/notices "$bin/steppe-node" machine -root /run/sources -agent "$bin/steppe" -run /run/node -kind veth >"$work/node.log" 2>&1 &

fetch() { curl -sS -m 2 --noproxy '*' "http://$1:8000/"; }
until_text "a host behind the IPv4 gateway answers" '^hello' fetch 192.0.2.80
until_text "and one behind that of IPv6" '^hello' fetch '[2001:db8:80::80]'
until_text "a route that the kernel refuses is named on the console" \
  'the kernel refuses to add the route to 2001:db8:9::/48 by ff02::1' cat "$work/console.log"
expect "and no other" test "$(grep -c 'kernel refuses' "$work/console.log")" = 1

resolv_conf=/run/node/network/resolv.conf.d/resolv.conf
until_text "a router's link-local DNS server is used" '^nameserver fe80::53%eth1$' cat $resolv_conf
expect_text "and one of the configuration, on the default route's link" '^nameserver fe80::1%eth0$' cat $resolv_conf
end_test
