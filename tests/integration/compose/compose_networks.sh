#!/usr/bin/env bash
# Projects that name one network share a node, also after a move. Ports are published for one protocol or address.
. "$(dirname "$0")/../lib/site.sh"
form_cluster s1 c1

# project NAME: the services are on standard input. With *web, one answers with its project's name.
project() {
  cat - /dev/fd/3 3<&0 >"$1.yaml" <<YAML
name: $1
x-web: &web {image: "busybox:1", init: true, command: "sh -c 'echo $1 >/tmp/index.html; exec httpd -f -h /tmp'"}
networks: {edge: {external: true}, back: {internal: true}}
volumes: {rows: {}}
services:
YAML
}
up() { steppe compose up -f "$1.yaml" "${@:2}"; }
at() { steppe compose exec -f "$1.yaml" -T "$2" sh -c "$3"; }
fetch() { at "$1" "$2" "timeout 5 wget -qO- http://$3/"; }
nodes_of() { live "$1" NodeName | xargs -n1 | sort -u | xargs; }
allow() { must steppe node eligibility "-$1" "$(node_id "$2")"; }

project data <<'YAML'
  db: {<<: *web, networks: [edge], volumes: ["rows:/rows"]}
  seed: {<<: *web, command: "sh -c 'echo seeded >>/rows/log'", volumes: ["rows:/rows"]}
YAML
project wiki <<'YAML'
  app: {<<: *web, networks: [default, edge], ports: ["8053:80", "127.0.0.1:8054:80"]}
  db: {<<: *web, ports: ["8053:53/udp"], dns: 10.96.0.253}
  inner: {<<: *web, networks: [back]}
YAML
project blog <<'YAML'
  blog: {<<: *web, networks: [edge], volumes: [/posts]}
YAML

allow disable c1
must steppe namespace apply other
must up data -detach
must up blog -namespace other -detach
until_text "a project comes up on an external network that is new" '^seeded$' at data db 'cat /rows/log'
NOMAD_NAMESPACE=other await at blog blog true
allow enable c1
must up wiki
expect "another goes to its node" test "$(nodes_of wiki)" = s1
until_text "and reaches its container" '^data$' fetch wiki app data-db-1
expect_text "also by the network's name" '^data$' fetch wiki app db.edge
expect_text "but its own service of one name comes first" '^1$' at wiki app 'nslookup -type=a db. | grep -c ^Name:'
expect_text "a container's host name resolves" '^wiki$' fetch wiki app "$(at wiki db hostname)"
NOMAD_NAMESPACE=other expect_text "another namespace stays out" '^0$' \
  at blog blog 'timeout 1 nslookup -type=a data-db-1. | grep -c ^Name:; true'
must ip addr add 10.96.0.253/24 dev lan
must dnsmasq --no-resolv --no-hosts --host-record=own.example.org,192.0.2.7 --listen-address=10.96.0.253 --bind-interfaces \
  --user=root --pid-file="$work/own-dnsmasq.pid"
expect_text "a service's queries go to the server that it names" '192.0.2.7' at wiki db 'nslookup -type=a own.example.org.'
expect_text "and it still finds its peers" '^wiki$' fetch wiki db app
expect "127.0.0.11 takes TCP" at wiki app 'nc -w 5 127.0.0.11 53 </dev/null'
expect_text "and answers on an internal network" '^Name:' at wiki inner 'nslookup -type=a inner. 127.0.0.11'
expect "ping works" at wiki app 'ping -c1 db'
refused "but no packet socket" 'not permitted|denied' at wiki app 'arping -c1 -I eth0 db'

# Nothing listens for UDP, and the kernel counts such packets.
gets_udp() {
  echo hello >"/dev/udp/${address[s1]}/8053"
  [ "$(at wiki db 'cat /proc/net/snmp' | awk '$1 == "Udp:" { n = $3 } END { print n }')" -gt 0 ] && echo arrived
}
check_ports() {
  until_text "TCP goes to one service$1" '^wiki$' curl -sm 5 "http://${address[s1]}:8053/"
  until_text "a loopback port answers on the node$1" '^wiki$' on s1 curl -sm 5 http://127.0.0.1:8054/
  expect "and not outside$1" not curl -sm 5 "http://${address[s1]}:8054/"
}
check_ports ""
stop_agent_on s1
start_agent_on s1
until_text "UDP of the same number goes to another" arrived gets_udp
check_ports " after the agent's restart"

allow disable s1
sed 's/networks: .edge., //' blog.yaml >apart.yaml
must up apart
allow enable s1
expect_text "projects with two homes are told the move" 'volume move -node [0-9a-f]+ blog_blog_at_posts s1' up blog
until_text "which changes nothing by itself" '^c1 s1$' eval 'echo "$(nodes_of blog) $(nodes_of data)"'
must steppe volume move data_rows c1
until_text "a project without data follows" '^c1$' nodes_of wiki
until_text "and reaches the moved one" '^data$' fetch wiki app data-db-1
until_text "whose seed is still completed" '^seed .* completed' steppe compose ps -f data.yaml
expect "without another run" test "$(at data db 'cat /rows/log')" = seeded
end_test
