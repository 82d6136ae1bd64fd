#!/usr/bin/env bash
# Services on one node: checks, DNS, Consul's API, keys, templates, an agent's restart, and ports that a job needs.
# shellcheck disable=SC2016 # templates and tasks expand these
. "$(dirname "$0")/../lib/service.sh"
configure; start_node
expect_text "node status names the catalogue" '^Service Catalog += built-in' steppe node status -self

web shop 'tags = ["blue", "node-${node.datacenter}"]
      meta { team = "<a>\"b" }'
web native 'provider = "nomad"'
curl -sN "$STEPPE_ADDR/v1/event/stream?topic=Service" >"$work/events" & started+=($!)
until_text "a service becomes healthy" '^1$' healthy_instances shop
until_text "and its deployment" successful deployment_of shop
shop_port=$(port_of shop) shop_alloc=$(alloc_of shop)

sed 's/port = "http"/port = "htpp"/' "$work/shop.hcl" >"$work/typo.hcl"
expect_text "a mistyped port gets a warning" 'group "g" has no port "htpp"' steppe job validate "$work/typo.hcl"

# ---- DNS
expect_text "an A record" "^$node_ip\$" dig +short shop.service.consul
expect_text "SRV, over TCP" "^1 1 $shop_port 0a630001.addr.dc1.consul.\$" dig +tcp +short shop.service.consul SRV
expect_text "by a tag with a variable, in any case" "^$node_ip\$" dig +short NODE-dc1.Shop.service.dc1.consul
expect_text "another tag has none" NXDOMAIN dig green.shop.service.consul
expect_text "a node" "^$node_ip\$" dig +short node.node.consul
until_text "the nomad provider's, as .nomad" "^$node_ip\$" dig +short native.service.nomad
expect_text "the API's own name" '^127.0.0.1$' dig +short consul.service.consul
expect_text "the servers' name" '^127.0.0.1$' dig +short nomad.service.consul
refused "a neighbour gets no answer" 'connection refused' outside dig +time=2 +tries=1 -p 8600 "@$node_ip" shop.service.consul
# The host's name server, which has one address for every name.
nsenter --net="/proc/$neighbour/ns/net" python3 -c '
import socket
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind(("10.99.0.2", 53))
while True:
    query, asker = server.recvfrom(512)
    record = bytes.fromhex("c00c 0001 0001 00000000 0004 0a630007")
    server.sendto(query[:2] + bytes.fromhex("8180 0001 0001 0000 0000") + query[12:] + record, asker)
' & started+=($!)
until_text "other names are forwarded" '^10.99.0.7$' dig +noedns +short far.example.org

fetch="until wget -qO- http://shop.service.consul:$shop_port/ok; do sleep 1; done; echo"
job in-container "$(script "$fetch; wget -qO- http://consul.service.consul:8500/v1/catalog/services")"
job in-group "$(script "$fetch")" '' 'network { mode = "bridge" }'
job on-host "$(script "$fetch")
  network_mode = \"host\""
job by-bridge "$(script "$fetch")
  dns_servers = [\"\${attr.driver.docker.bridge_ip}\"]"
driver="exec" job in-exec 'command = "getent"
  args = ["hosts", "shop.service.consul"]'
for name in in-container in-group on-host by-bridge; do prints "$name reaches a service by name" $name 'hello from shop'; done
prints "a container reaches Consul's API by name" in-container '"shop":\["blue"'
prints "an exec task resolves it" in-exec "^$node_ip"
job pihole "$(script 'sleep 1000')
  ports = [\"dns\"]
  init  = true" '' 'network {
  port "dns" { static = 53 }
}'
until_text "a job maps port 53" '^running$' status_of pihole
job beside-pihole "$(script "$fetch")"
prints "that does not capture the tasks' queries" beside-pihole 'hello from shop'

# ---- Nomad's side
expect_text "service list" '^shop +\[blue,node-dc1\]' steppe service list
expect_text "programs see the nomad provider's only" '^\["native"\]$' jq -c '[.[].Services[].ServiceName]' <(get "$STEPPE_ADDR/v1/services")
expect_text "service info" "^native +$node_ip:$(port_of native)" steppe service info native
expect_text "alloc checks" '^Status += +success' steppe alloc checks "$(alloc_of native)"
expect_text "a job's services" '"ServiceName":"native"' get "$STEPPE_ADDR/v1/job/native/services"

# ---- Consul's API
expect_text "meta stays text" '^<a>"b$' jq -r '.[0].Service.Meta.team' <(get "$consul_api/v1/health/service/shop")
expect_text "a filter" '^\[\]$' get -G "$consul_api/v1/health/service/shop" --data-urlencode 'filter="green" in Service.Tags'
expect_text "another route is named" '/v1/query is not served' get "$consul_api/v1/query"
expect_text "with 501" '^501$' status_code "$consul_api/v1/acl/tokens"
expect_text "a foreign Host is refused" '^4' status_code -H 'Host: rebound.example.org' "$consul_api/v1/catalog/services"
expect_text "a foreign Origin is refused" '^403$' status_code -X PUT -H 'Origin: http://example.org' -d x "$consul_api/v1/kv/x"
register() { get -w '%{http_code}\n' -X PUT -d "$1" "$consul_api/v1/agent/service/register"; }
expect_text "a service from outside" '^200$' register '{"Name":"nas","Address":"10.99.0.9","Check":{"TTL":"1h","Status":"passing"}}'
until_text "is in DNS" '^10.99.0.9$' dig +short nas.service.consul
expect_text "never under a job's name" 'a job has a service named "SHOP".*403' register '{"Name":"SHOP"}'
register '{"Name":"brief","Check":{"TTL":"1s","Status":"passing"}}' >/dev/null
until_text "a TTL ends" 'TTL expired' get "$consul_api/v1/health/checks/brief"

# ---- Keys and templates
job reader "$(script 'sleep 1000')
  init = true" "$(template '{{ key "app/word" }}|{{ keyOrDefault "app/none" "else" }}|{{ range ls "app" }}{{ .Key }},{{ end }}|{{ range service "shop" }}{{ .Port }}{{ end }}|{{ range nomadService "native" }}{{ .Name }}{{ end }}|')"
until_text "a task waits for its key" 'Missing: kv.block\(app/word\)' events_of reader
expect_text "a key is written" '^true$' get -X PUT -d precious-word "$consul_api/v1/kv/app/word"
until_text "a template has keys and services" "^precious-word\|else\|word,\|$shop_port\|native\|" rendered reader
expect_text "check-and-set" '^false$' get -X PUT -d other "$consul_api/v1/kv/app/word?cas=1"
refused "a key is no variable" '[Vv]ariable not found' steppe var get app/word
no_match "and is not on the servers' disk in the clear" -rl precious-word "$data/server"
head -c 600000 /dev/zero >"$work/large"
expect_text "a value has a limit" '^413$' status_code -X PUT --data-binary "@$work/large" "$consul_api/v1/kv/large"

# ---- A check fails
index=$(get -D- -o /dev/null "$consul_api/v1/health/service/shop" | tr -dc '[:print:]\n' | sed -n 's/^X-Consul-Index: //p')
curl -s -m 60 "$consul_api/v1/health/service/shop?index=$index" >"$work/blocked" & blocked=$!
inside shop mv /local/ok /local/gone
wait $blocked
expect_text "a blocking query hears of it" '"Status":"critical"' cat "$work/blocked"
expect_text "DNS has dropped it" NXDOMAIN dig shop.service.consul
until_text "and the template" 'word,\|\|native' rendered reader
inside shop mv /local/gone /local/ok
until_text "it comes back" '^1$' healthy_instances shop

web flaky 'check_restart { limit = 2 }' 'restart {
      attempts = 1
      delay    = "100ms"
      mode     = "fail"
    }
    reschedule {
      attempts  = 0
      unlimited = false
    }'
until_text "flaky is healthy" successful deployment_of flaky
inside flaky rm /local/ok
until_text "check_restart restarts the task" 'healthcheck: check "ok" unhealthy' events_of flaky
until_text "which makes it healthy" '^1$' healthy_instances flaky
inside flaky rm /local/ok
until_text "such restarts count against the policy" '^failed$' status_of flaky
expect_text "a failed allocation leaves no endpoint" '^\[\]$' get "$consul_api/v1/catalog/service/flaky"

job targets "$(script 'while :; do (printf "HTTP/1.1 500 No\r\n\r\n"; yes) | nc -l -p 81; done & sleep 1000 | nc -ll -p 80 -e sleep 1000')
  ports = [\"hang\", \"flood\"]
  init  = true" "service {
  name = \"targets\"
  $(for label in hang flood; do printf 'check {\n name = "%s"\n port = "%s"\n type = "http"\n path = "/"\n interval = "1s"\n timeout = "1s"\n}\n' $label $label; done)
  $(printf 'check {\n name = "tcp"\n port = "hang"\n type = "tcp"\n interval = "1s"\n timeout = "5s"\n}\n')
  $(printf 'check {\n name = "script"\n type = "script"\n command = "sh"\n args = ["-c", "echo careful; exit 1"]\n interval = "1s"\n timeout = "20s"\n}\n')
}" 'network {
  port "hang" { to = 80 }
  port "flood" { to = 81 }
}'
checks_of() { get "$consul_api/v1/health/checks/$1" | jq -r 'sort_by(.Name) | map("\(.Name)=\(.Status)") | join(" ")'; }
until_text "targets that hang or flood fail only their own checks" '^flood=critical hang=critical script=warning tcp=passing$' checks_of targets
steppe job stop -detach targets >/dev/null

# ---- The agent restarts
modified() { get "$consul_api/v1/catalog/service/shop" | jq '.[0].ModifyIndex // empty'; }
before=$(modified)
kill_agent
expect_text "without the agent, a task resolves by the host's servers" 10.99.0.7 \
  nsenter -t "$(task_pid "$shop_alloc" t)" -m -n /bin/ping -c 1 -W 1 far.example.org
start_node
until_text "the service is there after a restart" '^1$' healthy_instances shop
until_text "a container resolves again" 'hello from shop' inside reader wget -qO- "http://shop.service.consul:$shop_port/ok"
expect_text "it was never withdrawn" "^$before\$" modified
expect_text "nor was the one from outside" '^10.99.0.9$' dig +short nas.service.consul
get -X PUT -d second "$consul_api/v1/kv/app/word" >/dev/null
until_text "the template still follows" '^second\|' rendered reader
steppe job stop -detach native >/dev/null
until_text "events tell of a service" '"Type":"ServiceRegistration".*"ServiceName":"native"' cat "$work/events"
until_text "and of its end" '"Type":"ServiceDeregistration".*"ServiceName":"native"' curl -sN -m 1 "$STEPPE_ADDR/v1/event/stream?topic=Service:native"

# ---- A job needs the port
job own-consul "$(script 'echo mine >/local/index.html; httpd -f -p 8500 -h /local')
  network_mode = \"host\"
  init         = true" '' 'network {
  port "http" { static = 8500 }
}'
until_text "a job that reserves port 8500 gets it" '^mine$' get "$consul_api/"
expect_text "the catalogue stays the built-in one" '^Service Catalog += built-in' steppe node status -self
steppe job stop -detach own-consul >/dev/null
until_text "and takes the port back" '^1$' healthy_instances shop
end_test
