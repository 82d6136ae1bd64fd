#!/usr/bin/env bash
# (long) Containers on a host that has a firewall and listeners of its own.
. "$(dirname "$0")/../lib/container.sh"
nft -f - <<'NFT'
table inet host {
  chain input { type filter hook input priority 0; policy drop; iif lo accept; ct state established accept; }
  chain forward { type filter hook forward priority 0; meta l4proto tcp ct original proto-dst 8003 drop; reject; }
}
NFT
configure 'bridge_subnet_ipv6 = "fd17::/64"'
start_node

# web JOB PORT [MODE [CONFIG [TASK]]]
web() {
  job "$1" "$(script "echo $1 >/tmp/index.html; trap exit TERM; httpd -f -p 80 -h /tmp & wait")
    ports = [\"http\"]
    ${4:-}" "${5:-}" "$(printf 'network {\n mode = "%s"\n port "http" {\n to = 80\n static = %s\n }\n}' "${3:-host}" "$2")"
}
servers() { inside "$1" sed -n 's/^nameserver //p' /etc/resolv.conf | xargs; }
bind_port() { python3 -c "import socket; socket.create_server(('', $1))"; }

web first 8001 host 'advertise_ipv6_address = true' 'service {
  name     = "first"
  port     = "http"
  provider = "nomad"
}'
until_text "a mapped port passes a chain that ends in reject" '^first$' outside curl -s -m 1 http://$node_ip:8001/
expect_text "the node is the only name server" '^172\.17\.0\.1$' servers first
until_text "it is reached, and advertise_ipv6_address holds" 'fd17::2' inside first nslookup -type=aaaa first.service.consul
expect "the task is restarted" steppe alloc restart "$(alloc_of first)"
starts() { events_of "$1" | grep -c ^Started; }
until_text "and gets its port again" '^2$' starts first
saved=$(nft list ruleset)

web barred 8003
until_text "another container runs" '^barred$' get http://$node_ip:8003/
exits "the administrator's own rule still holds" 28 outside curl -s -m 0.5 http://$node_ip:8003/
printf 'flush ruleset\n%s\n' "$saved" >"$work/saved.nft"
expect "saved rules load" nft -f "$work/saved.nft"

echo host >"$work/index.html"
busybox httpd -f -p 2222 -h "$work" & started+=($!)
until_text "a program of the host listens" '^host$' get http://$node_ip:2222/
web taker 2222
fails "a container cannot take its port" taker 'address already in use by busybox \(pid [0-9]+\) on TCP .*:2222'
expect_text "and the program keeps it" '^host$' get http://$node_ip:2222/
web cover 2222 bridge
until_text "a group's port names the listener that it covers" 'take the connections of busybox' events_of cover
until_text "a port that the saved rules lack is back" '^barred$' get http://$node_ip:8003/

web resolver 53 bridge
until_text "a group maps port 53" '^resolver$' get http://$node_ip:53/
until_text "and does not get the queries of the host's network" '^fd17::2$' dig +short +time=1 @127.0.0.86 first.service.consul AAAA

job many "$(script 'echo up; sleep 1000')
  ports = [$(seq -s, -f '"p%g"' 8100 8239)]" '' "network {
  $(for number in $(seq 8100 8239); do echo "port \"p$number\" { static = $number }"; done)
}"
prints "a container has 140 ports" many '^up$'
kill_agent
for number in 8001 8239; do refused "port $number is held while the agent is down" 'already in use' bind_port $number; done
expect_text "and DNS is still redirected" '172\.17\.0\.1 \. udp \. 53 :' nft list map inet steppe redirects

# Only the process that made such a table can change it, as with firewalld 2.2.
exec {owner}> >(exec nft -i >/dev/null); started+=($!)
echo 'add table inet owned { flags owner; chain input { type filter hook input priority 0; policy drop; iif lo accept; }; }' >&$owner
until_text "another program owns a table" 'policy drop' nft list table inet owned
start_node
web blocked 8004
until_text "an event says why DNS cannot pass" 'cannot resolve services.*table owned, which the agent cannot change' events_of blocked
until_text "the task has the host's name servers" '^10\.99\.0\.2$' servers blocked
rule='insert rule inet owned input iifname steppe0 ct status dnat accept'
until_text "node status has the rule to add" "DNS queries of bridge steppe0 .*nft $rule" steppe node status -self

echo "$rule" >&$owner
until_text "the rule is added" 'dnat accept' nft list table inet owned
steppe job stop -detach first >/dev/null
web second 8001
until_text "a stopped container's port is free for the next" '^second$' outside curl -s -m 1 http://$node_ip:8001/
until_text "which has the node's name server again" '^172\.17\.0\.1$' servers second
end_test
