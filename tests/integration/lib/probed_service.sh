# The job "web", and a visitor who keeps asking each of its instances that the catalogue lists as passing.
# shellcheck disable=SC2154 # lib/site.sh sets the variables

# run_probed_service COUNT LINES-OF-THE-CONFIG [LINES-OF-THE-TASK]: the config names an image with busybox.
run_probed_service() {
  must steppe job run -detach - <<HCL
job "web" {
  group "g" {
    count          = $1
    shutdown_delay = "${probed_shutdown_delay:-3s}"
    update { min_healthy_time = "1s" }
    migrate { min_healthy_time = "2s" }
    network {
      port "http" {}
    }
    service {
      name = "web"
      port = "http"
      check {
        type     = "tcp"
        interval = "1s"
        timeout  = "10s"
      }
    }
    task "t" {
      driver = "docker"
      resources { memory = 32 }
      config {
        $2
        init    = true
        ports   = ["http"]
        command = "/bin/busybox"
        args    = ["httpd", "-f", "-p", "\${NOMAD_PORT_http}", "-h", "\${NOMAD_TASK_DIR}"]
      }
      template {
        data        = "here"
        destination = "local/index.html"
      }
      ${3:-}
    }
  }
}
HCL
}

# Prints the nodes of the healthy instances.
probed_nodes() {
  query job/web/allocations 'map(select(.ClientStatus == "running" and .DeploymentStatus.Healthy).NodeName) | sort | join(" ")'
}

# Each round prints how many instances have answered, after a line for each that has not.
probe_round() {
  local place answered=0
  for place in $(on s1 curl -fsS -H "X-Consul-Token: $CONSUL_HTTP_TOKEN" "$CONSUL_HTTP_ADDR/v1/health/service/web?passing" |
    jq -r '.[].Service | "\(.Address):\(.Port)"'); do
    if curl -fs -m 30 -o /dev/null "http://$place/"; then answered=$((answered + 1)); else echo "failed $place"; fi
  done
  echo $answered
}

start_probes() {
  touch "$work/probing"
  while [ -e "$work/probing" ]; do probe_round; sleep 0.2; done >"$work/probes" &
  prober=$!
}

# stop_probes FLOOR
stop_probes() {
  rm "$work/probing"
  wait "$prober"
  lacks "no probe has failed in $(wc -l <"$work/probes") rounds" failed cat "$work/probes"
  expect "at least $1 instances have answered in each" test "$(sort -n "$work/probes" | head -n 1)" -ge "$1"
}
