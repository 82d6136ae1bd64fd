#!/usr/bin/env bash
# (long) (host) Docker's own command line, Prometheus' docker_sd and Traefik's docker provider, each in a task with our socket.
peers="docker traefik prometheus" images="busybox traefik"
. "$(dirname "$0")/../lib/service_peers.sh"
mount -t tmpfs tmpfs /run || exit 1  # hides any daemon's socket
configure 'volumes { enabled = true }
  allow_socket_reads {
    job  = "cli"
    logs = true
  }'
start_node

# tool JOB PROGRAM ARGUMENTS [TASK]: the Traefik image has the libraries that the other programs need.
tool() {
  job "$1" "image = \"traefik:v3\"
    entrypoint   = [\"$2\"]
    args         = [$3]
    network_mode = \"host\"
    volumes      = [\"/var/run/docker.sock:/var/run/docker.sock:ro\", \"/src/build/test/peers:/peers:ro\"]" "${4:-}"
}
# site JOB NETWORK-MODE
site() {
  job "$1" "$(script "mkdir /www; echo $1 >/www/index.html; echo 'answer 42' >/www/metrics; echo serving; exec httpd -fvv -h /www")
    ports  = [\"http\"]
    labels = { \"traefik.enable\" = true, \"traefik.http.routers.$1.rule\" = \"Host(\`$1.test\`)\" }" 'kill_timeout = "1s"' "network {
      mode = \"$2\"
      port \"http\" { to = 80 }
    }"
}
docker() { inside cli /peers/docker -H unix:///var/run/docker.sock "$@"; }
visit() { get -H "Host: $1.test" "http://127.0.0.1:8080/${2:-}"; }
scraped() { get 'http://127.0.0.1:9090/api/v1/query?query=answer' | jq -c '[.data.result[].metric.nomad_job] | sort'; }

tool cli sleep '"3600"'
tool traefik traefik '"--global.checkNewVersion=false", "--global.sendAnonymousUsage=false",
  "--entrypoints.web.address=127.0.0.1:8080", "--providers.docker.endpoint=unix:///var/run/docker.sock",
  "--providers.docker.exposedByDefault=false"'
tool prometheus /peers/prometheus '"--config.file=/local/prometheus.yml", "--web.listen-address=127.0.0.1:9090"' 'template {
  destination = "local/prometheus.yml"
  data        = <<YAML
scrape_configs:
  - job_name: containers
    scrape_interval: 1s
    docker_sd_configs:
      - host: unix:///var/run/docker.sock
        refresh_interval: 1s
        filters: [{name: label, values: [traefik.enable]}]
    relabel_configs:
      - {source_labels: [__meta_docker_container_label_com_hashicorp_nomad_job_name], target_label: nomad_job}
YAML
}'
site shop host
prints "a site runs" shop serving
shop=t-$(alloc_of shop)

until_text "docker ps" "busybox:1 .* Up .*:$(port_of shop)->80/tcp.* $shop" docker ps
expect_text "docker version" 'Server: Steppe' docker version
until_text "docker info" 'Running: 4' docker info
expect_text "docker inspect" '^running$' docker inspect -f '{{.State.Status}}' "$shop"
expect_text "docker stats" "$shop +[0-9.]+% +[1-9][0-9.]*[KM]iB / 300MiB" docker stats --no-stream
refused "docker stop" 'POST /containers/.*/stop is not served' docker stop "$shop"

docker events --since 1 --filter label=traefik.enable >"$work/events" 2>&1 &
docker logs -f -t "$shop" >"$work/logs" 2>&1 &
until_text "docker logs -f shows what was written" 'Z serving$' cat "$work/logs"
until_text "Traefik routes by labels" '^shop$' visit shop
visit shop followed >/dev/null
until_text "docker logs -f follows" 'url:/followed' cat "$work/logs"

site blog bridge
until_text "docker events" 'container start .*job_name=blog' cat "$work/events"
until_text "Traefik learns of a container in a bridge group" '^blog$' visit blog
until_text "Prometheus finds and scrapes both" '^\["blog","shop"\]$' scraped

kill_agent
expect_text "Traefik routes while the agent is down" '^shop$' visit shop
start_node
site wiki host
steppe job stop -detach blog >/dev/null
until_text "and learns of a container from the next agent" '^wiki$' visit wiki
until_text "it drops one that has stopped" '^404' visit blog
until_text "so does Prometheus" '^\["shop","wiki"\]$' scraped
no_match "neither was refused a route" refused <(events_of traefik; events_of prometheus)
end_test
