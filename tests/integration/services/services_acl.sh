#!/usr/bin/env bash
# Port 8500 with ACLs, and the catalogue's settings.
# shellcheck disable=SC2016 # tasks expand these
. "$(dirname "$0")/../lib/service.sh"
configure; echo 'acl { enabled = true }' >>"$work/agent.hcl"
"$bin/steppe" agent -http-port "$port" -server -client -data-dir "$data" -bind 127.0.0.1 -config "$work/agent.hcl" >>"$work/agent.log" 2>&1 &
agent_pid=$!
until_text "the first token" '"SecretID"' steppe acl bootstrap -json
NOMAD_TOKEN=$(jq -r .SecretID "$work/out"); export NOMAD_TOKEN
allocs_of() { steppe operator api "/v1/job/$1/allocations"; }
# as TOKEN CURL-ARGUMENT...: the body, then the status.
as() { get -w ' %{http_code}\n' -H "X-Consul-Token: $1" "${@:2}"; }
token_for() {
  steppe acl policy apply "$1" - <<<"$2" >/dev/null
  steppe acl token create -policy "$1" -json | jq -r .SecretID
}

web shop
until_text "a management token reads the catalogue" '"shop".* 200' as "$NOMAD_TOKEN" "$consul_api/v1/catalog/services"
for route in catalog/services health/service/shop health/state/any catalog/nodes agent/self agent/services kv/app/word; do
  expect_text "$route needs a token" ' 403$' as '' "$consul_api/v1/$route"
done
expect_text "so does a write" ' 403$' as '' -X PUT -d x "$consul_api/v1/kv/app/word"
expect_text "and a registration" ' 403$' as '' -X PUT -d '{"Name":"x"}' "$consul_api/v1/agent/service/register"
for route in services service/shop job/shop/services; do
  expect_text "/v1/$route needs a token" '^403$' status_code "$STEPPE_ADDR/v1/$route?provider=all"
done
expect_text "a wrong token is refused" ' 403$' as 3b0a1c52-0000-4000-8000-000000000000 "$consul_api/v1/catalog/services"

steppe namespace apply other >/dev/null
other=$(token_for other 'namespace "other" { policy = "read" }')
expect_text "a reader of another namespace sees nothing" '^\{\} 200' as "$other" "$consul_api/v1/catalog/services"
keys='namespace "default" {
  variables {
    path "kv:app/*" { capabilities = ["read", "list", "write"] }
  }
}'
app=$(token_for app "$keys")
expect_text "a policy grants keys" '^true 200' as "$app" -X PUT -d granted "$consul_api/v1/kv/app/word"
expect_text "only those" ' 403$' as "$app" -X PUT -d x "$consul_api/v1/kv/db/password"
expect_text "and only what it names" ' 403$' as "$app" -X DELETE "$consul_api/v1/kv/app/word"
as "$NOMAD_TOKEN" -X PUT -d hidden "$consul_api/v1/kv/db/password" >/dev/null
expect_text "a list leaves the others out" '^\["app/word"\] 200' as "$app" "$consul_api/v1/kv/?keys"
expect_text "a transaction needs each of its keys" ' 403$' as "$app" -X PUT "$consul_api/v1/txn" \
  -d '[{"KV":{"Verb":"set","Key":"app/word"}},{"KV":{"Verb":"get","Key":"db/password"}}]'

locker=$(token_for locker "${keys/kv:app\//session:}")
expect_text "a policy grants sessions" '"ID".* 200' as "$locker" -X PUT "$consul_api/v1/session/create"
session=$(cut -d'"' -f4 "$work/out")
for route in create "renew/$session" "destroy/$session"; do
  expect_text "session/${route%/*} needs that" ' 403$' as "$app" -X PUT "$consul_api/v1/session/$route"
done
expect_text "and so does a list" '^\[\] 200' as "$app" "$consul_api/v1/session/list"

writer=$(token_for writer 'namespace "default" { policy = "write" }')
checked='{"Name":"checked","Check":{"TCP":"127.0.0.1:8500","Interval":"1s"}}'
expect_text "who may submit a job registers a check" '^ 200' as "$writer" -X PUT -d "$checked" "$consul_api/v1/agent/service/register"
expect_text "but none of the node" ' 403$' as "$writer" -X PUT -d '{"Name":"n","TTL":"1s"}' "$consul_api/v1/agent/check/register"
expect_text "nor its maintenance" ' 403$' as "$writer" -X PUT "$consul_api/v1/agent/maintenance?enable=true"
steppe node pool apply - <<<'node_pool "far" {}' >/dev/null
set_pools() { as '' -H "X-Nomad-Token: $NOMAD_TOKEN" -d "{\"Name\":\"default\",\"NodePoolConfiguration\":$1}" "$STEPPE_ADDR/v1/namespace" >/dev/null; }
set_pools '{"Default":"far","Denied":["default"]}'
expect_text "nor one on a node that its jobs cannot use" 'node pool "default".* 403$' as "$writer" -X PUT -d "$checked" "$consul_api/v1/agent/service/register"
set_pools '{}'

ask='ask() { wget -qO- --header "X-Consul-Token: $CONSUL_HTTP_TOKEN" http://consul.service.consul:8500/v1/$1 2>&1; echo; }'
job tool "$(script "$ask; ask catalog/services; ask kv/app/word?raw")" 'consul {}'
prints "a task's token reads the catalogue" tool '"shop"'
prints "but no key" tool '403 Forbidden'
job plain "$(script 'echo "token=$CONSUL_HTTP_TOKEN."')"
prints "a task that has no use for one gets none" plain '^token=\.$'
job denied "$(script true)" "$(template '{{ key "app/word" }}')"
until_text "a template is told why it gets no key" 'kv.block\(app/word\): Permission denied' events_of denied
steppe acl policy apply -namespace default -job granted granted - <<<"$keys" >/dev/null
job granted "$(script 'cat /local/out')" "$(template '{{ key "app/word" }} {{ range services }}{{ .Name }}{{ end }}')"
prints "a job's policy gives it keys" granted '^granted .*shop'

stop_agent
echo 'service_catalog { mode = "neither" }' >"$work/bad.hcl"
expect_text "an unknown mode is named" 'expected auto, built-in or consul' steppe config validate "$work/agent.hcl" "$work/bad.hcl"
printf 'service_catalog {\n  dns_port = 0\n  http_port = 5000\n}\n' >>"$work/agent.hcl"
start_node
until_text "a taken port is a warning" 'a port of the service catalogue is taken.*5000' cat "$work/agent.log"
refused "a listener is turned off" 'connection refused' dig shop.service.consul
end_test
