#!/usr/bin/env bash
# Bridges and port maps, seen from the node, a neighbour and other tasks; the host's firewall; CNI; host networks.
packages=containernetworking-plugins
. "$(dirname "$0")/../lib/container.sh"
mkdir "$work/cni"
cat >"$work/cni/lab.conflist" <<JSON
{"cniVersion": "1.0.0", "name": "lab", "plugins": [{"type": "bridge", "bridge": "lab0", "isGateway": true,
  "ipam": {"type": "host-local", "subnet": "10.98.0.0/24", "dataDir": "$work/leases"}}]}
JSON
ip addr add 10.97.0.1/24 dev up0; outside ip addr add 10.97.0.2/24 dev far0
settings="bridge_network_subnet_ipv6 = \"fd26::/64\"
  cni_path       = \"/cache/stand-ins/cni/usr/lib/cni\"
  cni_config_dir = \"$work/cni\""
configure '' "$settings"
start_node
serve() { script "echo $1 >/tmp/index.html; trap exit TERM; httpd -f -p 80 -h /tmp & wait"; }
network() { printf 'network {\n mode = "%s"\n port "http" {\n to = 80\n %s\n }\n %s\n}\n' "$1" "${2:-}" "${3:-}"; }
curl_not_connected=7 curl_timed_out=28  # exit statuses; a dropped packet is a timeout

refused "nothing on the host changes before a task needs it" '"steppe0" does not exist' ip link show steppe0
job plain "$(serve plain)
  ports = [\"http\"]" '' "$(network host 'static = 8001')"
until_text "a container without a network mode is reached by its port" '^plain$' get http://$node_ip:8001/
expect_text "it is on Docker's subnet" 'default via 172\.17\.0\.1 ' inside plain ip route
expect_text "which the node tells" 'driver.docker.bridge_ip *= 172\.17\.0\.1' steppe node status -self -verbose
expect_text "it reaches its own mapped port" '^plain$' inside plain wget -qO- -T 5 http://$node_ip:8001/
outside ip route add 172.17.0.0/16 via $node_ip
exits "a neighbour that routes to the bridge reaches no unmapped port" $curl_timed_out outside curl -s -m 1 http://172.17.0.2/
outside ip route del 172.17.0.0/16

job group "$(serve group)" '' "$(network bridge 'static = 8002' 'hostname = "shop"
  dns { servers = ["10.99.0.53"] }')
task \"beside\" {
  driver = \"exec\"
  config {
    command = \"/bin/sh\"
    args    = [\"-c\", \"echo \$NOMAD_ALLOC_ADDR_http \$NOMAD_ALLOC_INTERFACE_http; cat /etc/resolv.conf; until curl -s 127.0.0.1; do sleep 0.2; done; sleep 1000\"]
  }
}"
until_text "an exec task shares its group's namespace" '^group$' log_of group beside || events_of group
expect_text "it knows the group's address" '^172\.26\.64\.2:80 eth0$' log_of group beside
expect_text "and has the dns block" '^nameserver 10\.99\.0\.53$' log_of group beside
expect_text "the container has the hostname" '^shop$' inside group hostname
for address in $node_ip 127.0.0.1 localhost '[fd99::1]'; do expect_text "the group's port answers on $address" '^group$' get -g "http://$address:8002/"; done
for address in $node_ip '[fd99::1]'; do expect_text "and to a neighbour on $address" '^group$' outside curl -gs -m 5 "http://$address:8002/"; done
expect_text "and to a container of the other bridge" '^group$' inside plain wget -qO- -T 5 http://$node_ip:8002/
outside busybox httpd -f -p 10.99.0.2:81 -h "$work" & started+=($!)
until_text "a task reaches a neighbour that has no route back" 'localhost node' inside group wget -qO- -T 5 http://10.99.0.2:81/hosts
pkill -P $!

job host "$(script 'ip -o addr show up0')
  network_mode = \"host\""
prints "network_mode host" host '10\.99\.0\.1/24'
job none "$(script 'echo links: $(ls /sys/class/net)')
  network_mode = \"none\""
prints "network_mode none" none '^links: lo$'
job old "$(serve old)
  port_map { http = 80 }" 'resources {
  network {
    port "http" { static = 8003 }
  }
}'
until_text "port_map of a task's own network" '^old$' get http://$node_ip:8003/

# route_localnet is on for the bridges. A neighbour, and a task that may change its routes, send to 127.0.0.1.
cat >"$work/to-loopback" <<'SH'
ip addr del 127.0.0.1/8 dev lo; sysctl -qw net.ipv4.conf.all.route_localnet=1; ip route add 127.0.0.1 via "$1" || exit 0
exec curl -s -m 1 "$2"
SH
job intruder "$(script 'exec sleep 1001')"
until_text "another container runs" '^running$' status_of intruder
pid=$(task_pid "$(alloc_of intruder)" t)
exits "the bridge cannot reach the node's loopback listeners" $curl_timed_out nsenter --net="/proc/$pid/ns/net" sh "$work/to-loopback" 172.17.0.1 "http://$mirror/v2/"
kill -STOP "$agent_pid"  # it would put the guard back
nft flush chain inet steppe guard
expect "it could without the guard" nsenter --net="/proc/$pid/ns/net" curl -s -m 5 "http://$mirror/v2/"
kill -CONT "$agent_pid"
exits "the neighbour cannot" $curl_timed_out outside sh "$work/to-loopback" $node_ip "http://$mirror/v2/"
exits "not a mapped port there either" $curl_timed_out outside curl -s -m 1 http://127.0.0.1:8002/

nft flush ruleset
nft -f - <<'NFT'
table ip filter { chain FORWARD { type filter hook forward priority 0; policy drop; }; }
NFT
until_text "ports answer again after a firewall reload, with dockerd's FORWARD policy" '^plain$' outside curl -s -m 1 http://$node_ip:8001/
expect_text "the guard is back" 'ip daddr 127\.0\.0\.0/8 drop' nft list chain inet steppe guard

# A device on a second network of the host.
unshare --net sleep 100000 &
device=$!; started+=($!)
while [ "/proc/$device/ns/net" -ef /proc/self/ns/net ]; do sleep 0.05; done
ip link add second type veth peer name eth0 netns $device
ip addr add 10.95.0.1/24 dev second; ip link set second up
nsenter --net=/proc/$device/ns/net sh -c 'ip addr add 10.95.0.2/24 dev eth0; ip link set eth0 up; ip route add default via 10.95.0.1'
outside ip route add 10.95.0.0/24 via $node_ip
nft delete table ip filter
until_text "the host's filter of forwarding is back too" 'drop' nft list table inet steppe-forwarding
exits "the host is no router between its networks" $curl_timed_out outside curl -s -m 1 http://10.95.0.2/
exits "though a task reaches both" $curl_not_connected nsenter --net="/proc/$pid/ns/net" curl -s -m 5 http://10.95.0.2/
sysctl -qw net.ipv4.ip_forward=1
until_text "until another program makes it one" 'refused|connect to server' outside curl -sS -m 1 http://10.95.0.2/
nft -f - <<<'table ip filter { chain FORWARD { type filter hook forward priority 0; policy drop; }; }'

# One sender that never pauses, and so keeps its entry in the connection table.
outside python3 -c '
import socket, time
sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
for _ in range(3000):
    sender.sendto(b"datagram\n", ("10.99.0.1", 8004))
    time.sleep(0.05)' & sender=$!
for name in first second; do
  driver="exec" job $name 'command = "/usr/bin/perl"
    args = ["-e", "socket(S, 2, 2, 0); bind(S, pack(\"S n x12\", 2, 80)); recv(S, $_, 99, 0); print"]' '' "$(network bridge 'static = 8004')"
  prints "a UDP flow reaches the $name task that has its port" $name '^datagram$'
done
pkill -P $sender

job lab "$(serve lab)" '' "$(network cni/lab)"
until_text "a CNI network is made by its plugins" '^lab$' get http://10.98.0.2/ || events_of lab
expect_text "the allocation shows its address" '10\.98\.0\.2' sh -c "curl -s $STEPPE_ADDR/v1/allocation/$(alloc_of lab) | jq -r .NetworkStatus.Address"

kill_agent
configure '' "$settings
  host_network \"private\" { cidr = \"10.97.0.0/24\" }"
start_node
expect_text "the next agent keeps the ports" '^group$' get http://$node_ip:8002/
job private "$(serve private)" '' "$(network bridge 'static = 8005
  host_network = "private"')"
until_text "a port of a host network answers there" '^private$' outside curl -s -m 5 http://10.97.0.1:8005/ || events_of private
exits "and nowhere else" $curl_not_connected outside curl -s -m 1 http://$node_ip:8005/
expect_text "the group's address was not given twice" '^group$' get http://172.26.64.2/

for name in plain group old intruder lab private; do steppe job stop -detach $name >/dev/null; done
until_text "no link is left" '^0$' sh -c 'ip -o link | grep -c veth[0-9a-fs]'
until_text "no port" '^0$' sh -c 'nft list table inet steppe | grep -E "(tcp|udp) \. [0-9]+ :" | grep -vc " 53 : "'
expect "and the CNI plugins have their address back" test -d "$work/leases/lab" -a ! -e "$work/leases/lab/10.98.0.2"
end_test
