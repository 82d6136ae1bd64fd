#!/usr/bin/env bash
# (long) A guest's first card silently drops everything. It stays managed over its metered second card, and returns when the first heals.
. /src/tests/integration/lib/site_images.sh
site_image first -var version=0.1.0 -var modem=true -disk 1GiB
site_image next -var version=0.1.1 -var modem=true
images=none
. /src/tests/integration/lib/site_machines.sh
interval=20

form_cluster s1
add_flashed m1 first

# Each card has a network of its own, from which this script routes to the server.
echo 1 >/proc/sys/net/ipv4/ip_forward
ip link add cable up type bridge
ip link set to-m1 master cable
ip address add 10.97.1.254/24 dev cable
must ip tuntap add mobile mode tap
ip link set mobile up
ip address add 10.97.2.254/24 dev mobile

cat >m1/steppe.hcl <<HCL
version = 1
identity { hostname = "m1" }
join { token = "$(join_token client)" }
network {
  names   = { cable = "02:00:00:00:01:01", mobile = "02:00:00:00:02:01" }
  uplinks = ["cable", "mobile"]
  metered = ["mobile"]
  link "cable" {
    name      = "cable"
    dhcp      = false
    addresses = ["10.97.1.1/24"]
    gateway   = "10.97.1.254"
  }
  link "mobile" {
    name      = "mobile"
    dhcp      = false
    addresses = ["10.97.2.1/24"]
    gateway   = "10.97.2.254"
  }
}
agent {
  client {
    edge               = true
    edge_ping_interval = "${interval}s"
  }
}
HCL
must mcopy -i m1/disk@@1M m1/steppe.hcl ::
start_m1() {
  start_machine m1 -netdev tap,id=mobile,ifname=mobile,script=no,downscript=no \
    -device virtio-net-pci,netdev=mobile,mac=02:00:00:00:02:01,romfile=
}
start_m1
needs=m1

is_connected_from() { on s1 ss -Htn state established dst "$1" | grep -q .; }
uplink_changes() { steppe machine logs -n 2000 -node m1 | grep -c 'has changed its uplink'; }
info_of_m1() { timeout 3 "$bin/steppe" machine info -node m1; }
turn_of_m1() { query rollout/latest '.Nodes[] | select(.Name == "m1") | .State + ": " + .Reason'; }

reaches "m1 reports its image" " m1 +ready +0\.1\.0 +[0-9a-f]+ +no " steppe rollout machines
reaches "it uses its first uplink" 'Uplink += cable: in use' steppe machine info -node m1
expect "the extension has the drivers of modems" \
  steppe machine debug -node m1 sh -c 'for name in qmi_wwan cdc_mbim option; do /proc/1/root/sbin/modprobe $name || exit 1; done'
must steppe image publish "$site_images/next/steppe-0.1.1-amd64.efi"

stop_agent_on s1
sleep 50 # Several searches find no server.
start_agent_on s1
reaches "after an outage of the servers it is on the same uplink" 'Uplink += cable: in use' steppe machine info -node m1
expect_text "which it has never left" '^0$' echo "$(uplink_changes)"

cut_link m1
cut_at=$SECONDS
reaches "its first card drops everything, and it answers over the second" 'Uplink += mobile: in use, metered' info_of_m1
expect "within a heartbeat's interval and a minute: $((SECONDS - cut_at)) s" test $((SECONDS - cut_at)) -le $((interval + 60))
expect "the server has a connection from there" is_connected_from 10.97.2.1
expect_text "its link's status names that card" '^mobile$' link_of m1 .Interface

before=$(wire_bytes mobile)
must steppe rollout start -detach -soak 1s 0.1.1
reaches "a rollout waits" '^pending: waits for an uplink that is not metered$' turn_of_m1
expect "and fetches nothing" test $(($(wire_bytes mobile) - before)) -lt 100000

ip link set to-m1 master cable
healed_at=$SECONDS
reaches "the first card heals, and it returns" 'Uplink += cable: in use' steppe machine info -node m1
expect "after that card has worked for a minute: $((SECONDS - healed_at)) s" test $((SECONDS - healed_at)) -ge 60
expect_text "with two changes in all" '^2$' uplink_changes

reaches "the rollout comes to an end" '^Status += (complete|paused|failed)' steppe rollout status
expect_text "with the machine" '^Status += complete: 1 done' steppe rollout status
expect "the metered card has not carried the image: $(($(wire_bytes mobile) - before)) bytes" \
  test $(($(wire_bytes mobile) - before)) -lt 500000

cut_power m1
cut_link m1
start_m1
reaches "it is also managed after a start with a dead first card" 'Uplink += mobile: in use' info_of_m1
end_test
