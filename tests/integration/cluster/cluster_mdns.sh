#!/usr/bin/env bash
# Four hosts (network namespaces on a bridge of their own) that are told no address at all: three servers and a client find each
# other by multicast DNS, and again after all of them have other addresses and a firewall. Other responders keep their unicast packets.
. "$(dirname "$0")/../lib/agent.sh"
. "$(dirname "$0")/../lib/cluster.sh"
make_hosts 4 10.31.7
for n in 1 2 3 4; do
  role=$([ "$n" = 4 ] && echo client || echo server)
  cat >"$work/host-$n.hcl" <<HCL
$role {
  enabled = true
  $([ "$role" = server ] && echo 'bootstrap_expect = 3')
  server_join {
    retry_join     = ["provider=mdns"]
    retry_interval = "5s"
  }
}
HCL
done

# As Avahi, this listens on all addresses of host 1 before the agent starts.
ip netns exec "$tag-1" python3 -uc '
import select, socket
sockets = [socket.socket(family, socket.SOCK_DGRAM) for family in (socket.AF_INET, socket.AF_INET6)]
sockets[1].setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
for one in sockets:
    one.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    one.bind(("", 5353))
print("ready")
while True:
    for one in select.select(sockets, [], [])[0]:
        print(one.recv(9000)[:9])
' >"$work/responder.log" 2>&1 &
pids[responder]=$!
until_text "another responder listens" ready cat "$work/responder.log"

for n in 4 1 2 3; do start_on_host $n host-$n; done
until_text "three servers are one cluster" '^3$' sh -c "ip netns exec $tag-1 env STEPPE_ADDR=http://127.0.0.1:4646 $bin/steppe operator raft list-peers | grep -c ':4647.*true'"
until_text "the client works for them" 'ready' on 1 steppe node status
on 1 bash -c 'for to in 10.31.7.1 ::1; do for _ in 1 2 3 4; do printf unicast >"/dev/udp/$to/5353"; done; done'
until_text "the other responder gets each unicast packet" '^8$' grep -c unicast "$work/responder.log"
until_text "a server answers over IPv6 too" _steppe on 4 python3 -c '
import socket
asking = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
asking.settimeout(1)
question = b"\0\1\0\0\0\1" + bytes(6) + b"\7_steppe\4_tcp\5local\0\0\14\0\1"
asking.sendto(question, ("ff02::fb", 5353, 0, socket.if_nametoindex("eth0")))
print(asking.recv(9000))'

for name in "${!pids[@]}"; do kill -TERM "${pids[$name]}"; wait "${pids[$name]}"; done
for n in 1 2 3 4; do ip -n "$tag-$n" address flush dev eth0 scope global; ip -n "$tag-$n" address add "10.32.9.$((n + 20))/24" dev eth0; done
unset 'pids[responder]'
for n in 1 2 3 4; do
  on $n nft 'add table inet wall; add chain inet wall in { type filter hook input priority 0; policy drop; }
    add rule inet wall in iif lo accept; add rule inet wall in ct state established,related accept
    add rule inet wall in tcp dport 4646-4648 accept; add rule inet wall in udp dport 4648 accept
    add rule inet wall in ip daddr 224.0.0.251 udp dport 5353 accept' || bad "a firewall like ufw's"
  start_on_host $n host-$n
done
until_text "they find each other at other addresses, through firewalls" '^3$' sh -c "ip netns exec $tag-2 env STEPPE_ADDR=http://127.0.0.1:4646 $bin/steppe operator raft list-peers | grep -c '10.32.9.*:4647.*true'"
until_text "and the client them" 'ready' on 3 steppe node status
end_test
