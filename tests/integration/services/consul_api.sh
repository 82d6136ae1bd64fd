#!/usr/bin/env bash
# Port 8500: the agents as services, sessions, transactions, checks and maintenance, also across a restart of the agent.
. "$(dirname "$0")/../lib/service.sh"
configure '' 'meta { rack = "a" }'
echo "service_catalog { bind_address = \"$node_ip\" }" >>"$work/agent.hcl"
start_node
start_files
web shop
# put ROUTE [BODY]: the answer, then its status.
put() { get -w ' %{http_code}\n' -X PUT -d "${2:-}" "$consul_api/v1/$1"; }
# show ROUTE JQ-FILTER
show() { get "$consul_api/v1/$1" | jq -rc "$2"; }
session() { get -X PUT -d "$1" "$consul_api/v1/session/create" | jq -r .ID; }

until_text "the server is a service" "^$port\$" show 'catalog/service/nomad?tag=http' '.[].ServicePort'
expect_text "and the client, with its node's metadata" "^\[$port,\"a\"\]" show catalog/service/nomad-client '.[] | [.ServicePort, .NodeMeta.rack]'
until_text "also in DNS" " $port " dig +short nomad-client.service.consul SRV
expect_text "the agent is one member" '^\[\["node","consul"\]\]$' show agent/members 'map([.Name, .Tags.role])'
for name in consul.service.dc1.consul node.node.consul; do
  expect_text "it answers to $name" '^200$' status_code -H "Host: $name:8500" "$consul_api/v1/agent/self"
done
exits "an index from the future waits" 28 curl -s -m 0.5 "$consul_api/v1/health/service/nomad?index=99999999"

expect_text "an unknown datacenter is refused" '^No path to datacenter 500' put 'kv/far?dc=far' word
expect_text "and nothing is written" '^404$' status_code "$consul_api/v1/kv/far?dc=dc1"
put kv//app//word one >/dev/null
expect_text "doubled slashes count as one" '^\["app/word"\]$' show 'kv/app//?keys&separator=/' .
expect_text "but delete no tree" '^301$' status_code -X DELETE "$consul_api/v1/kv/app//?recurse"
expect_text "a transaction takes keys as they are" '"Key":"old//word".*"Errors":null} 200' put txn '[{"KV":{"Verb":"set","Key":"old//word","Value":"dHdv"}}]'
expect_text "and such a key is read under its name" '^two$' get "$consul_api/v1/kv/old//word?raw"
expect_text "a failed transaction names the operation" '"OpIndex":1,.*index is stale.* 409' put txn \
  '[{"KV":{"Verb":"delete","Key":"app/word"}},{"KV":{"Verb":"cas","Key":"old//word","Index":1}}]'
expect_text "and changes nothing" '^one$' get "$consul_api/v1/kv/app/word?raw"

files=127.0.0.1:$((port + 1))
touch "$work/www/ok"
expect_text "a service with an HTTP check" '^ 200' put agent/service/register \
  '{"Name":"files","Check":{"CheckID":"page","HTTP":"http://'$files'/ok","Interval":"1s"}}'
expect_text "a TCP check of the node" '^ 200' put agent/check/register '{"Name":"port","TCP":"'$files'","Interval":"1s"}'
expect_text "which is listed at once" '^tcp$' show agent/checks .port.Type
until_text "both pass" '^1$' healthy_instances files
put agent/check/register '{"Name":"rpc","ServiceID":"files","GRPC":"'$files'","Interval":"1s","Timeout":"1s","Status":"passing"}' >/dev/null
until_text "a gRPC check of a web server fails" '^503$' status_code "$consul_api/v1/agent/health/service/name/files"
put agent/check/deregister/rpc >/dev/null
expect_text "until it is deregistered" '^1$' healthy_instances files
expect_text "a script is refused" 'Scripts are disabled.* 501' put agent/check/register '{"Name":"s","Args":["true"],"Interval":"1s"}'
as_neighbour() { outside curl -s -m 20 -w ' %{http_code}\n' -X PUT -d "{\"Name\":\"far\",\"Check\":{\"TCP\":\"$1\",\"Interval\":\"9s\"}}" "$node_ip:8500/v1/agent/service/register"; }
expect_text "a neighbour's check does not reach the node's loopback" 'may only reach that address.* 403' as_neighbour "$files"
expect_text "but the neighbour itself" '^ 200' as_neighbour 10.99.0.2:80

until_text "the job is healthy" '^1$' healthy_instances shop
shop=$(show health/service/shop '.[0].Service.ID')
put "agent/service/maintenance/$shop?enable=true&reason=repair" >/dev/null
expect_text "a job's service is in maintenance" '^maintenance$' show "agent/health/service/id/$shop" .AggregatedStatus
until_text "and leaves DNS" NXDOMAIN dig shop.service.consul
expect_text "alone" '^1$' healthy_instances files
put "agent/service/maintenance/$shop?enable=false" >/dev/null
expect_text "until that ends" '^1$' healthy_instances shop

first=$(session '{"LockDelay":"0s","Checks":["serfHealth","page","port",'"$(show health/checks/shop '.[0].CheckID | tojson')]}")
second=$(session '{"TTL":"5m"}')
expect_text "a session acquires a key" '^true 200' put "kv/leader?acquire=$first" first
put 'agent/maintenance?enable=true' >/dev/null
expect_text "a node's maintenance concerns all its services" '^0$' healthy_instances shop

kill_agent
start_node
until_text "after a restart the node is still in maintenance" '^critical$' show agent/checks ._node_maintenance.Status
expect_text "with its job's service" '^0$' healthy_instances shop
expect_text "which can be ended" '^ 200' put 'agent/maintenance?enable=false'
until_text "so that its services are back" '^1$' healthy_instances shop
expect_text "a session is renewed" '"TTL":"5m".* 200' put "session/renew/$second"
expect_text "the lock is still held" '^false 200' put "kv/leader?acquire=$second" second
rm "$work/www/ok"
until_text "the new agent runs the check, whose failure frees the lock" '^true 200' put "kv/leader?acquire=$second" second
expect_text "the first session is gone" "^\[\"$second\"\]\$" show session/node/node 'map(.ID)'
expect_text "and acquires nothing" 'invalid session.* 500' put "kv/other?acquire=$first"
end_test
