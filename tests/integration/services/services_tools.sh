#!/usr/bin/env bash
# (long) (host) Real Traefik, Prometheus and the consul command against the built-in catalogue; its DNS beside real Consul's.
peers="traefik prometheus consul etcd" images="busybox postgres traefik"
. "$(dirname "$0")/../lib/service_peers.sh"
. /src/tests/integration/lib/shop.sh
configure; printf 'plugin "raw_exec" {\n config { enabled = true }\n}\n' >>"$work/agent.hcl"; start_node
start_shop traefik

web native 'provider = "nomad"
      tags = ["traefik.enable=true", "traefik.http.routers.native.rule=PathPrefix(`/`)"]'
traefik --entrypoints.web.address=127.0.0.1:8081 --providers.nomad.endpoint.address="$STEPPE_ADDR" --providers.nomad.watch=true \
  --providers.nomad.exposedByDefault=false --global.checkNewVersion=false --global.sendAnonymousUsage=false >"$work/traefik.log" 2>&1 &
started+=($!)
until_text "Traefik routes by its nomad provider" '^hello from native' get http://127.0.0.1:8081/ok

# Without the label, Prometheus merges the agent's services that share an address.
cat >"$work/prometheus.yml" <<'YAML'
scrape_configs:
- job_name: all
  consul_sd_configs:
  - server: 127.0.0.1:8500
  relabel_configs:
  - source_labels: [__meta_consul_service]
    target_label: service
YAML
prometheus --config.file "$work/prometheus.yml" --storage.tsdb.path "$work/tsdb" --web.listen-address 127.0.0.1:9090 >"$work/prometheus.log" 2>&1 &
started+=($!)
discovered() { get http://127.0.0.1:9090/api/v1/targets | jq -r '[.data.activeTargets[].discoveredLabels.__meta_consul_service] | sort | join(" ")'; }
until_text "Prometheus finds the instances by consul_sd" '^consul nomad nomad nomad nomad-client shop shop shop shop-db$' discovered

expect_text "consul kv put" Success consul kv put -flags 7 app/a/word 'two words'
expect_text "consul kv get" '^Flags +7' consul kv get -detailed app/a/word
consul kv export app >"$work/export.json"
expect_text "consul kv delete" Success consul kv delete -recurse app
expect_text "which leaves nothing" 'No key exists' consul kv get app/a/word
expect_text "consul kv import" 'Imported: app/a/word' consul kv import "@$work/export.json"
expect_text "consul kv get -recurse" '^app/a/word:two words$' consul kv get -recurse app
expect_text "consul kv get -keys" '^app/a/$' consul kv get -keys app/
expect_text "consul catalog services" '^shop-db$' consul catalog services
expect_text "consul catalog nodes" "^node +[0-9a-f]{8} +$node_ip +dc1" consul catalog nodes -service shop
expect_text "consul catalog datacenters" '^dc1$' consul catalog datacenters

driver=raw_exec job grpc 'command = "/src/build/test/peers/etcd"
  args = ["--listen-client-urls", "http://${NOMAD_ADDR_grpc}", "--advertise-client-urls", "http://${NOMAD_ADDR_grpc}"]' \
  "service {
  name = \"grpc\"
  port = \"grpc\"
  $(for name in '' unknown; do printf 'check {\n name = "is-%s"\n grpc_service = "%s"\n type = "grpc"\n interval = "1s"\n timeout = "5s"\n}\n' "$name" "$name"; done)
}" 'network {
  port "grpc" {}
}'
statuses() { get "$consul_api/v1/health/checks/grpc" | jq -r 'map("\(.Name)=\(.Status)") | join(" ")'; }
until_text "gRPC checks of a real server" '^is-=passing is-unknown=critical$' statuses

start_consul 18500 18600
for api in "$consul_api" http://127.0.0.1:18500; do
  for body in '"ID":"a","Address":"10.1.0.1","Port":81,"Tags":["blue"]' '"ID":"b","Address":"10.1.0.1","Port":82,"Weights":{"Passing":5,"Warning":1}' \
    '"ID":"c","Address":"fd00::3","Port":83' '"ID":"d","Address":"10.1.0.4","Port":84,"Check":{"TTL":"1h"}' \
    '"ID":"e","Address":"10.1.0.5","Port":85,"Check":{"TTL":"1h","Status":"warning"}'; do
    get -X PUT -d "{\"Name\":\"same\",$body}" "$api/v1/agent/service/register"
  done
done
dns_port=18600 until_text "Consul has them" '^10.1.0.5$' dig +short same.service.consul
# The status and the records, without the SOA's serial, and without the TXT records of Consul's own node meta.
records() { dig +tcp +noall +comments +answer +authority +additional "$@" | sed -nE 's/.*(status: [A-Z]+).*/\1/p; /\sTXT\s/d; s/(hostmaster\S*) [0-9]+/\1/; /^[^;]/p' | sort -u; }
for query in same.service.consul 'same.service.consul AAAA' 'same.service.consul SRV' '_same._tcp.service.consul SRV' '_same._blue.service.consul SRV' \
  blue.same.service.dc1.consul green.same.service.consul absent.service.consul 'same.service.consul MX' 0a010001.addr.dc1.consul; do
  # shellcheck disable=SC2086 # a name and a type
  expect "dig $query gets Consul's records" diff <(records $query) <(dns_port=18600 records $query)
done
end_test
