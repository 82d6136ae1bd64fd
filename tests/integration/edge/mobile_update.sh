#!/usr/bin/env bash
# (long) Behind NAT and a proxy, at 160 kbit/s with loss, a device takes an update of 8 MB across two power cuts.
. "$(dirname "$0")/../lib/mobile.sh"
size=8000000
form_cluster s1
must steppe node eligibility -disable "$(node_id s1)"
start_carrier
client_settings='edge = true' add_host c1
plug_into_carrier
with_proxy enroll c1 join "$(web_token client)"

mkdir files beats
chmod 777 beats
echo small >files/1
head -c $size /dev/urandom >files/2
must busybox httpd -p "$gateway:8000" -h files

release() {
  must steppe job run -detach - <<HCL
job "sensor" {
  type = "system"
  group "g" {
    task "t" {
      driver = "docker"
      config {
        image   = "busybox:1"
        args    = ["sh", "-c", "trap exit TERM; while :; do date '+%s $1' >>/beats/log; sleep 1 & wait; done"]
        volumes = ["$work/beats:/beats"]
      }
      artifact {
        source = "http://$gateway:8000/$1"
        options { checksum = "sha256:$(sha256sum <"files/$1" | cut -c 1-64)" }
      }
    }
  }
}
HCL
}
works() { tail -n 1 beats/log | grep -q " $1$"; }
# The queues hold two seconds, as a modem's do. Each direction loses 2 % of its packets after they were counted.
throttle() {
  local side
  for side in wan to-c1; do must on_router tc qdisc replace dev $side root tbf rate 160kbit burst 4k latency 2s; done
  must on c1 nft 'add table ip air; add chain ip air in { type filter hook input priority 0; }
    add rule ip air in iifname eth0 numgen random mod 100 lt 2 drop'
}
# Counts the device's link, which each boot makes anew. What the router's full queue drops never gets there.
used() { echo $((carried + $(wire_bytes to-c1 -n router))); }
has_used() { works 2 || [ "$(used)" -ge "$1" ]; }
# download_until BYTES: ends the script if the link idles.
download_until() { until has_used "$1"; do sleep 5; await has_used $(($(used) + 20000)); done; }

release 1
await works 1
must on c1 sync -f /var/lib
must ip link set lan gso_max_segs 1 # Packets are lost and counted one by one.
must on_router nft add rule ip carrier pass iifname to-c1 numgen random mod 100 lt 2 drop
throttle
carried=-$(wire_bytes to-c1 -n router) before=$(wire_bytes to-router) began=$SECONDS
release 2

for cut in 1 2; do
  download_until $((cut * size / 3))
  expect "the old version works before cut $cut" works 1
  date '+%s off' >>beats/log
  carried=$(used)
  must on_router ip link set to-c1 netns 1
  power_off c1
  date '+%s boot' >>beats/log
  boot_host c1
  plug_into_carrier
  throttle
  with_proxy start_agent_on c1
  await works 1
done
download_until $((2 * size))

# gap_after PATTERN: the most seconds from such a line of the log to the next line.
gap_after() { awk -v p="$1" 'kind ~ p && $1 - at > most { most = $1 - at } { at = $1; kind = $2 } END { print most + 0 }' beats/log; }
echo "$(used) bytes on the link and $(($(wire_bytes to-router) - before)) before the router, in $((SECONDS - began)) s"
echo "beats were at most $(gap_after '^[12]$') s apart, and began $(gap_after boot) s after a boot"
expect "the new version works" works 2
expect "it took at most 1.2 times its bytes" test "$(used)" -le $((size * 12 / 10))
expect "the task ran whenever it had power" test "$(gap_after '^[12]$')" -le 15 -a "$(gap_after boot)" -le 30
expect "the download never cost the node its connection" not grep -q 'the connection to the server ended' c1/agent.log
end_test
