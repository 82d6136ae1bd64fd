#!/usr/bin/env bash
# (long) A client's copy of the catalogue while its server is gone or blank; listening on all addresses.
# shellcheck disable=SC2016 # templates expand these
. "$(dirname "$0")/../lib/service.sh"
ip addr add 10.99.0.3/24 dev up0
configure '' 'servers = ["127.0.0.1"]'
printf 'service_catalog { bind_address = "0.0.0.0" }\n' >>"$work/agent.hcl"
start_server() {
  "$bin/steppe" agent -server -bootstrap-expect 1 -bind 127.0.0.1 -http-port "$port" -data-dir "$work/server" >>"$work/server.log" 2>&1 &
  server=$!; started+=($!)
}
start_server
"$bin/steppe" agent -client -bind 127.0.0.2 -data-dir "$data" -config "$work/agent.hcl" >>"$work/agent.log" 2>&1 &
agent_pid=$!
until_text "the client is ready" ready steppe node status
web shop
until_text "a key is written" '^true$' get -X PUT -d kept "$consul_api/v1/kv/word"
job reader "$(script 'sleep 1000')" "$(template '{{ len (service "shop") }} {{ keyOrDefault "word" "lost" }}')"
until_text "a template has both" '^1 kept' rendered reader
out=$data/alloc/$(alloc_of reader)/t/local/out

from_outside() { outside dig +time=3 +tries=1 -p 8600 @10.99.0.3 "$@"; }
expect_text "a neighbour is answered on a second address" "^$node_ip\$" from_outside +short shop.service.consul
expect_text "and gets no recursion" REFUSED from_outside example.org

kill "$server"; wait "$server"
expect_text "without a server the name resolves" "^$node_ip\$" dig +short shop.service.consul
rm -r "$work/server"; start_server
until_text "the client finds another cluster" 'They keep running' cat "$work/agent.log"
sleep 8  # the longest pause between two tries of a template
expect_text "the name still resolves" "^$node_ip\$" dig +short shop.service.consul
expect_text "and the template is as it was" '^1 kept' cat "$out"
end_test
