#!/usr/bin/env bash
# Metrics of a cluster: their values and labels, statsd, and the shipped dashboard and rules. $1: a Prometheus to scrape with.
. "$(dirname "$0")/../lib/observed.sh"
shipped=/src/docs/monitoring

unset_rows() {
  sed -n 's/^  X(\([A-Za-z]*\),.*/\1/p' /src/agent/telemetry/metrics.h | while read -r row; do
    grep -rqw "Metric::k$row" /src/agent --include='*.cc' --exclude='*_test.cc' --exclude-dir=node_modules || echo "$row"
  done
}
expect "the product sets every row of the table of metrics" diff /dev/null <(unset_rows)

timeout 60 python3 -uc "
import socket
s = socket.socket(type=socket.SOCK_DGRAM)
s.bind(('$gateway', 8125))
while True: print(s.recv(2000).decode(), end='')" >"$work/statsd" &
writer=$!
start_observed_cluster "statsd_address = \"$gateway\"
  datadog_address = \"$gateway:8125\"
  datadog_tags = [\"env:test\"]
  prefix_filter = [\"-nomad.client.host.cpu.user\"]
  include_alloc_metadata_in_metrics = true
  allowed_metadata_keys_in_metrics = [\"team\"]"
expect_text "every key of telemetry is acted on" '^0$' grep -c 'telemetry\.' s1/agent.log
steppe job run -detach - >/dev/null <<'HCL'
job "nap" {
  type = "system"
  meta { team = "a \"b\"" }
  group "g" {
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sleep"
        args    = ["600"]
      }
      resources { memory = 32 }
    }
  }
}
HCL
steppe job run -detach - >/dev/null <<'HCL'
job "far" {
  datacenters = ["elsewhere"]
  task "t" {
    driver = "raw_exec"
    config { command = "/bin/true" }
  }
}
HCL
scrape() { curl -s -H "X-Nomad-Token: $NOMAD_TOKEN" "http://${address[$1]}:4646/v1/metrics?format=prometheus"; }
until_text "a running allocation is counted" '^nomad_client_allocations_running\{.*datacenter="dc1".*host="node-1"\} 1$' scrape s1
expect_text "a task's memory, with its metadata" '^nomad_client_allocs_memory_usage\{job="nap",.*team="a \\"b\\""\} [1-9]' scrape s1
expect_text "what it reserves" '^nomad_client_allocs_memory_allocated\{.*task="t".*\} 33554432$' scrape s1
until_text "the job's summary" '^nomad_nomad_job_summary_running\{job="nap".*\} 2$' scrape s1
expect_text "quantiles" '^nomad_nomad_fsm_apply\{quantile="0.99"\} [0-9]' scrape s1
expect_text "requests" '^nomad_nomad_rpc_request [1-9]' scrape s1
expect_text "a filtered prefix is left out" '^0$' grep -c cpu_user'{node' <(scrape s1)
expect_text "JSON has all three kinds" '^true$' jq 'all(.Gauges, .Counters, .Samples; length > 0)' <(steppe operator api /v1/metrics)
until_text "a client has its own" '^nomad_client_allocs_cpu_total_percent\{job="nap"' scrape c1
expect_text "a GPU's temperature" '^steppe_client_gpu_temperature_celsius\{.*gpu="0000:06:00.0".*\} 83$' scrape c1
expect_text "and its power" '^steppe_client_gpu_power_watts\{.*gpu="0000:03:00.0".*\} 182$' scrape c1
expect_text "a client serves no metric of a server" '^0$' grep -c 'nomad_raft\|nomad_nomad_broker' <(scrape c1)
until_text "statsd" '^nomad\.client\.allocations\.running\..*\.node-1:1\|g$' cat "$work/statsd"
until_text "DogStatsD" '^nomad\.client\.allocations\.running:1\|g\|#.*host:node-1,env:test$' cat "$work/statsd"
expect_text "a node's history" '"Memory":\[[1-9]' ask c1 steppe operator api /v1/client/stats/history
until_text "a job's condition" '^steppe_job_conditions\{kind="unplaced",.*job="far".*\} 1$' scrape s1
for host in s1 c1; do
  for token in '' 00000000-0000-4000-8000-000000000000; do
    expect "without a valid token, $host has only Nomad's series" \
      test "$(NOMAD_TOKEN=$token scrape $host | grep -oE '^[a-z]+' | sort -u)" = nomad
  done
done
kill "$writer"

# This cluster has no certificates and follows no channel.
named() { grep -ohE '\b(nomad|steppe)_[a-zA-Z_]+' "$shipped"/* | grep -vxE 'steppe_(agent_tls_cert_expiring|channel_failing)' | sort -u; }
served() { { scrape s1; scrape c1; } | grep -oE '^[a-zA-Z_]+' | sort -u; }
missing() { echo "missing: $(comm -23 <(named) <(served) | paste -sd' ')."; }
until_text "each of the $(named | wc -l) metrics of the dashboard and the rules is served" '^missing: \.$' missing
if [ $# = 0 ]; then end_test; fi

cat >"$work/prometheus.yml" <<YAML
global: { scrape_interval: 1s, evaluation_interval: 1s }
rule_files: [$shipped/alerts.yml]
scrape_configs:
  - job_name: steppe
    metrics_path: /v1/metrics
    params: { format: [prometheus] }
    authorization: { credentials: $NOMAD_TOKEN }
    static_configs: [{ targets: ["${address[s1]}:4646", "${address[c1]}:4646"] }]
YAML
"$1" --config.file="$work/prometheus.yml" --storage.tsdb.path="$work/tsdb" --web.listen-address="127.0.0.1:$port" >"$work/prometheus.log" 2>&1 &
prometheus() { curl -sG "http://127.0.0.1:$port/api/v1/$1" --data-urlencode "query=${2:-}" | jq -c "${3:-.}"; }
until_text "Prometheus scrapes both agents" '^2$' prometheus query 'sum_over_time(up[1m]) > 5' '.data.result | length' || exit 1
for name in $(named); do expect_text "series of $name" '^true$' prometheus query "$name" '.data.result | length > 0'; done
while read -r -u 8 query; do
  expect_text "the dashboard gets data from $query" '^true$' prometheus query "$query" '.data.result | length > 0'
done 8< <(jq -r '.panels[].targets[]?.expr | gsub("\\$__rate_interval"; "1m") | gsub("\\$[a-z]+"; ".*")' "$shipped/dashboard.json")
expect_text "all rules evaluate" "^$(grep -c -- '- alert:' "$shipped/alerts.yml")$" prometheus rules '' '[.data.groups[].rules[] | select(.health == "ok")] | length'
echo 96000 >"$work/bus/pci/devices/0000:06:00.0/hwmon/hwmon3/temp1_input"
until_text "a hot GPU raises its alert" 'SteppeGpuHot' prometheus alerts
end_test
