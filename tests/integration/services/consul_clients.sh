#!/usr/bin/env bash
# (long) (host) With no Consul running: `consul lock`, `maint` and `members`, OpenTofu's state, and Prometheus finding the agents.
peers="consul tofu prometheus"
. "$(dirname "$0")/../lib/service_peers.sh"
configure '' 'meta { rack = "a" }'
echo 'telemetry { prometheus_metrics = true }' >>"$work/agent.hcl"
start_node

cat >"$work/prometheus.yml" <<'YML'
global: {scrape_interval: 1s}
scrape_configs:
  - job_name: agents
    metrics_path: /v1/metrics
    params: {format: [prometheus]}
    consul_sd_configs: [{server: "127.0.0.1:8500", services: [nomad, nomad-client], tags: [http], node_meta: {rack: a}, refresh_interval: 1s}]
    relabel_configs: [{source_labels: [__meta_consul_service], target_label: service}]
YML
prometheus --config.file "$work/prometheus.yml" --storage.tsdb.path "$work/tsdb" --web.listen-address 127.0.0.1:9090 >"$work/prometheus.log" 2>&1 &
started+=($!)
scraped() { get http://127.0.0.1:9090/api/v1/targets | jq -r '[.data.activeTargets[] | select(.health == "up").labels.service] | sort | join(" ")'; }
until_text "Prometheus finds and scrapes the agents" '^nomad nomad-client$' scraped

expect_text "consul members" '^node .* alive +server' consul members
expect_text "consul maint" 'now enabled' consul maint -enable -reason repair
expect_text "which lists the reason" 'Reason: +repair' consul maint
expect_text "and ends it" 'now disabled' consul maint -disable

# contend LIMIT: starts four commands under one lock, and prints how many ran, and how many at once.
contend() {
  local contenders=()
  for _ in 1 2 3 4; do
    timeout 120 consul lock -n "$1" "locks/$1" "echo 1 >>$work/turns$1; sleep 3; echo -1 >>$work/turns$1" &
    contenders+=($!)
  done
  wait "${contenders[@]}"
  awk '{ now += $1; if (now > most) most = now } END { print NR / 2 " ran, " most " at once" }' "$work/turns$1"
}
expect_text "consul lock excludes" '^4 ran, 1 at once$' contend 1
expect_text "and counts as a semaphore" '^4 ran, 2 at once$' contend 2

mkdir "$work/tofu"
cat >"$work/tofu/main.tf" <<'HCL'
terraform {
  backend "consul" {
    address = "127.0.0.1:8500"
    path    = "tofu/state"
  }
}
resource "terraform_data" "slow" {
  input = "stored"
  provisioner "local-exec" {
    command = "touch applying; until [ -e go ]; do sleep 0.2; done"
  }
}
output "word" { value = terraform_data.slow.output }
HCL
in_tofu() { HOME=$work timeout 180 tofu -chdir="$work/tofu" "$1" -no-color "${@:2}"; }
expect_text "tofu init" 'successfully initialized' in_tofu init
in_tofu apply -auto-approve >"$work/tofu.log" 2>&1 &
applying=$!
until_text "tofu apply runs" '^applying$' ls "$work/tofu"
expect_text "and locks a second one out" 'Error acquiring the state lock' in_tofu plan
touch "$work/tofu/go"
expect "it ends well" wait "$applying"
expect_text "the state is a key" '"value": ?"stored"' consul kv get tofu/state

kill_agent
start_node
expect_text "which outlives the agent, and is unlocked" 'No changes' in_tofu plan -lock-timeout=60s
end_test
