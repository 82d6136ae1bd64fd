#!/usr/bin/env bash
# Four hosts that are told no address at all: three servers and a client find each
# other by multicast DNS, and again after all of them have other addresses and a firewall. Other responders keep their unicast packets.
. "$(dirname "$0")/../lib/site_plain.sh"
for host in s1 s2 s3 c1; do
  add_host $host
  on $host ip route del default
  role=$([ $host = c1 ] && echo client || echo server)
  cat >$host/config/agent.hcl <<HCL
data_dir = "/var/lib/steppe"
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

# As Avahi, this listens on all addresses of s1 before the agent starts.
on s1 python3 -uc '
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
until_text "another responder listens" ready cat "$work/responder.log"

voters_in() { steppe_on "$1" operator raft list-peers | grep -c "$2.*:4647.*true"; }
start_agents c1 s1 s2 s3
until_text "three servers are one cluster" '^3$' voters_in s1 10.96.0
until_text "the client works for them" 'ready' steppe_on s1 node status
on s1 bash -c 'for to in 10.96.0.1 ::1; do for _ in 1 2 3 4; do printf unicast >"/dev/udp/$to/5353"; done; done'
until_text "the other responder gets each unicast packet" '^8$' grep -c unicast "$work/responder.log"
until_text "a server answers over IPv6 too" _steppe on c1 python3 -c '
import socket
asking = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
asking.settimeout(1)
question = b"\0\1\0\0\0\1" + bytes(6) + b"\7_steppe\4_tcp\5local\0\0\14\0\1"
asking.sendto(question, ("ff02::fb", 5353, 0, socket.if_nametoindex("eth0")))
print(asking.recv(9000))'

for host in c1 s1 s2 s3; do stop_agent_on $host; done
for host in s1 s2 s3 c1; do
  must on $host sh -ec "ip -4 address flush dev eth0; ip address add 10.32.9.$((${address[$host]##*.} + 20))/24 dev eth0"
  on $host nft 'add table inet wall; add chain inet wall in { type filter hook input priority 0; policy drop; }
    add rule inet wall in iif lo accept; add rule inet wall in ct state established,related accept
    add rule inet wall in tcp dport 4646-4648 accept; add rule inet wall in udp dport 4648 accept
    add rule inet wall in ip daddr 224.0.0.251 udp dport 5353 accept' || bad "a firewall like ufw's"
  start_agent_on $host
done
until_text "they find each other at other addresses, through firewalls" '^3$' voters_in s2 10.32.9
until_text "and the client them" 'ready' steppe_on s3 node status
end_test
