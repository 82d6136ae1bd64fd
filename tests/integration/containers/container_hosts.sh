#!/usr/bin/env bash
# Real programs (long): containers behind ufw, firewalld and both iptables; OpenVPN, node_exporter and systemd in them.
packages='ufw iptables firewalld dbus-daemon openvpn prometheus-node-exporter systemd' packages_in=hosts
. "$(dirname "$0")/../lib/container.sh"

# The packages become part of this test's own /usr and /etc.
peers=/cache/stand-ins/hosts
for folder in usr etc; do
  mkdir "$work/$folder" "$work/$folder-work"
  mount -t overlay overlay -o "lowerdir=$peers/$folder:/$folder,upperdir=$work/$folder,workdir=$work/$folder-work" /$folder
done
cp --remove-destination "$work/hosts" "$work/resolv.conf" /etc/
mount -t tmpfs tmpfs /run
for name in ip{,6}tables{,-save,-restore}; do ln -sf xtables-nft-multi "/usr/sbin/$name"; done
cp /usr/share/ufw/iptables/*.rules /usr/share/ufw/ufw.conf /etc/ufw/
sed -i '/^IPT_SYSCTL=/d; s/^IPT_MODULES=.*/IPT_MODULES=""/' /etc/default/ufw

for program in /usr/sbin/openvpn /usr/bin/prometheus-node-exporter /usr/lib/systemd/systemd{,-executor,-shutdown}; do
  for file in $program $(ldd "$program" | grep -o '/[^ ]*'); do install -D "$file" "$work/layer$file"; done
done
mkdir -p "$work/layer/etc/systemd/system"
printf '[Unit]\nDefaultDependencies=no\n[Service]\nExecStart=/bin/cp /proc/self/cgroup /run/unit\n' >"$work/layer/etc/systemd/system/test.service"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=vpn -out "$work/layer/vpn.crt" -keyout "$work/layer/vpn.key" 2>/dev/null
tar -c -C "$work/layer" . | python3 -c '
import pathlib, sys
from storage import Storage
storage = Storage(pathlib.Path(sys.argv[1]))
storage.image("real/programs:1", [*storage.layers_of("library/busybox:1"), storage.layer(sys.stdin.buffer.read())], {})' "$storage"

echo neighbour >"$work/index.html"
nsenter --net="/proc/$neighbour/ns/net" busybox httpd -f -p 81 -h "$work" & started+=($!)
busybox httpd -f -p 82 -h "$work" & started+=($!)
expect "ufw is enabled with its default rules" ufw --force enable
exits "it keeps a neighbour from the host's own ports" 28 outside curl -s -m 1 http://$node_ip:82/
configure 'allow_caps = ["all"]'
start_node

mapped() { printf 'network {\n mode = "%s"\n port "http" {\n static = %s\n to = %s\n }\n}' "$@"; }
declare -A ports=([host]=8001 [bridge]=8002)
for mode in host bridge; do
  job $mode "$(script "echo $mode >/tmp/index.html; httpd -f -p 80 -h /tmp")
    ports = [\"http\"]" "service {
    name = \"web\"
    port = \"http\"
  }" "$(mapped $mode "${ports[$mode]}" 80)"
done

answers_under() {
  for mode in host bridge; do
    until_text "$1, mode $mode: the container answers from outside" "^$mode\$" outside curl -s -m 1 "http://$node_ip:${ports[$mode]}/"
    until_text "$1, mode $mode: it resolves a service" "^Address: $node_ip\$" inside $mode nslookup -type=a -timeout=1 web.service.consul
  done
}
works_under() {
  answers_under "$1"
  for mode in host bridge; do
    until_text "$1, mode $mode: it reaches a neighbour" '^neighbour$' inside $mode timeout 2 wget -qO- http://10.99.0.2:81/
  done
}
complaints() { steppe node status -self | grep -c 'are blocked by'; }

works_under ufw
refused "the host's own ports stay closed to containers" '^closed$' inside host sh -c 'nc -w 1 172.17.0.1 82 || { echo closed; exit 1; }'
no_match "the node's own test finds nothing blocked" -E 'firewall blocks|could not be tested' "$work/agent.log"

vpn='--dev tun --disable-dco --ca vpn.crt --cert vpn.crt --key vpn.key'
# shellcheck disable=SC2086 # a list of words
nsenter --net="/proc/$neighbour/ns/net" openvpn --cd "$work/layer" $vpn --tls-server --dh none --ifconfig 10.8.0.1 10.8.0.2 >"$work/vpn.log" &
started+=($!)
job vpn "$(image=real/programs:1 script "mkdir /dev/net && mknod /dev/net/tun c 10 200 &&
    exec /usr/sbin/openvpn $vpn --tls-client --remote 10.99.0.2 --ifconfig 10.8.0.2 10.8.0.1")
  cap_add = [\"net_admin\"]"
prints "OpenVPN connects from a container" vpn 'Initialization Sequence Completed'
until_text "and its tunnel carries a request" '^neighbour$' inside vpn timeout 2 wget -qO- http://10.8.0.1:81/

job exporter "$(image=real/programs:1 script 'exec /usr/bin/prometheus-node-exporter')
  ports = [\"http\"]" '' "$(mapped host 9100 9100)"
until_text "node_exporter reports its clock" '^node_timex_offset_seconds ' outside curl -s -m 5 http://$node_ip:9100/metrics

driver=podman job systemd 'image = "real/programs:1"
  args = ["/usr/lib/systemd/systemd", "--unit=test.service"]
  tty  = true'
until_text "systemd runs a unit in a cgroup of its own" '^0::/system.slice/test.service$' inside systemd cat /run/unit || log_of systemd

expect "ufw can still change its rules" ufw default reject routed
expect "and reload them" ufw reload
works_under "ufw with reject"
iptables-save >"$work/saved"
expect "iptables restores what it saved" iptables-restore "$work/saved"
job later "$(script 'echo started')"
prints "a container starts after that" later '^started$'
expect_text "and no rule is there twice" '^6$' sh -c 'iptables -S | grep -c steppe:'
ufw disable >/dev/null
nft flush ruleset

mkdir /run/dbus
dbus-daemon --session --address=unix:path=/run/dbus/system_bus_socket 2>/dev/null & started+=($!)
until_text "D-Bus runs" system_bus_socket ls /run/dbus
# start_firewalld yes|no: whether it keeps other programs from its table, as it does by default since version 2.2.
start_firewalld() {
  sed -i "s/^NftablesTableOwner=.*/NftablesTableOwner=$1/" /etc/firewalld/firewalld.conf
  firewalld --nofork --nopid --log-target console >"$work/firewalld.log" 2>&1 &
  firewalld_pid=$!; started+=($!)
  until_text "firewalld runs" '^running$' firewall-cmd --state || cat "$work/firewalld.log"
}
stop_firewalld() { kill "$firewalld_pid"; wait "$firewalld_pid"; }
# follow_advice PROGRAM: runs the commands that node status gives for it.
follow_advice() {
  steppe node status -self | grep -o "\`$1 [^\`]*" | cut -c2- >"$work/advice"
  expect "the commands for $1 run" sh -e "$work/advice"
  until_text "and the node complains no more" '^0$' complaints
}

start_firewalld no
works_under firewalld
expect "firewalld reloads" firewall-cmd --reload
works_under "reloaded firewalld"
stop_firewalld

start_firewalld yes
answers_under "firewalld with its own table"
until_text "node status says that it blocks outgoing connections" '^2$' complaints
follow_advice firewall-cmd
works_under "firewalld with trusted bridges"
stop_firewalld

iptables-legacy -A INPUT ! -i lo -j REJECT
iptables-legacy -A FORWARD -j REJECT
until_text "node status says what iptables-legacy blocks" '^6$' complaints
follow_advice iptables-legacy
works_under iptables-legacy
end_test
