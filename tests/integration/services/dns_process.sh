#!/usr/bin/env bash
# The DNS process: aliases, PTR, a dnsmasq on the bridge, a node's own services without servers, and when it ends.
. "$(dirname "$0")/../lib/service.sh"
configure
dns_pids() { ps -o pid=,stat= -p "$(pgrep -d, --ns $$ --nslist net -x steppe-dns)" 2>/dev/null | awk '$2 !~ /Z/ {print $1}'; }
dns_count() { dns_pids | wc -l; }
dnsmasq=(dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --bind-interfaces)

start_server() {
  "$bin/steppe" agent -server -bootstrap-expect 1 -bind 127.0.0.2 -data-dir "$work/server" >>"$work/agent.log" 2>&1 &
  server=$!; started+=($!)
}
start_server
client=(-client -servers 127.0.0.2 -data-dir "$data" -bind 127.0.0.1 -config "$work/agent.hcl")
start_agent "${client[@]}"
expect_text "an idle node has no DNS process" '^0$' dns_count
until_text "a query starts one" "^$node_ip\$" dig +short node.node.consul
expect_text "it is not root" '^ *65533$' ps -o uid= -p "$(dns_pids)"
expect_text "an address leads back to its node" '^node.node.dc1.consul.$' dig +short -x $node_ip

nsenter --net="/proc/$neighbour/ns/net" "${dnsmasq[@]}" --host-record=nas.example.org,10.99.0.7 2>/dev/null &
started+=($!)
web shop '' 'service {
      name    = "nas"
      address = "nas.example.org"
    }'
until_text "a service resolves" "^$node_ip\$" dig +short shop.service.consul
until_text "an alias comes with its host's address" '^10.99.0.7$' dig +short nas.service.consul
expect_text "also for SRV" '^nas.example.org.*A.*10.99.0.7$' dig nas.service.consul SRV

gateway=$(inside shop awk '/^nameserver/ {print $2; exit}' /etc/resolv.conf)
"${dnsmasq[@]}" --listen-address="$gateway" --host-record=printer.lan,10.99.0.8 2>/dev/null &
started+=($!)
until_text "the host's dnsmasq on the bridge answers for its zone" '10.99.0.8' inside shop nslookup -type=a printer.lan
expect_text "beside services" "$node_ip" inside shop nslookup -type=a shop.service.consul

expect_text "the host resolves services on the bridge's address" "^$node_ip\$" command dig +short "@$gateway" shop.service.consul
expect_text "and dnsmasq's zone, also by TCP" '^10.99.0.8$' command dig +tcp +short "@$gateway" printer.lan

job own-dns "$(script 'sleep 1000')
  network_mode = \"host\"" '' 'network {
  port "dns" { static = 53 }
}'
until_text "a job on the host's network takes port 53" '^running$' status_of own-dns
no_match "the port is free for it" '127.0.0.86:53 ' <(ss -lnu)
expect_text "tasks that ran before keep their name server" "^$node_ip\$" command dig +short @127.0.0.86 shop.service.consul

expect "an instance is deleted" steppe service delete nas "$(get "$consul_api/v1/catalog/service/nas" | jq -r '.[0].ServiceID')"
until_text "also on its own node" NXDOMAIN dig nas.service.consul
kill $server; wait $server
start_server
until_text "the server is back" '^200$' status_code -X PUT -d '{"Name": "later"}' "$consul_api/v1/agent/service/register"
until_text "and the node follows it again" NOERROR dig later.service.consul
expect_text "the instance stays deleted" NXDOMAIN dig nas.service.consul

first=$(dns_pids)
kill_agent
expect_text "names resolve without an agent" "^$node_ip\$" dig +tcp +short shop.service.consul
expect_text "and are forwarded" '^10.99.0.7$' dig +short nas.example.org
start_agent "${client[@]}"
replaced() { [ "$(dns_count)" = 1 ] && [ "$(dns_pids)" != "$first" ] && echo yes; }
until_text "the next agent replaces the process" yes replaced

health_file=$data/alloc/$(alloc_of shop)/t/local/ok
kill -KILL $server; wait $server 2>/dev/null
kill_agent
"$bin/steppe" agent -http-port "$port" "${client[@]}" >>"$work/agent.log" 2>&1 &
agent_pid=$!
until_text "a restarted node lists services without servers" '^1$' healthy_instances shop
rm "$health_file"
until_text "it drops its own failing instance" NXDOMAIN dig shop.service.consul
touch "$health_file"
until_text "and lists it again" "^$node_ip\$" dig +short shop.service.consul

kill_agent
find "$data" -name dns.sock -delete
until_text "the process ends with its socket's file" '^0$' dns_count
end_test
