#!/usr/bin/env bash
# The manual's jobs for Traefik's Nomad provider and for Prometheus work as written on a secure cluster. (long) (host)
# shellcheck disable=SC2016,SC2034,SC2154 # jobs expand their own variables, and the libraries read and set the others
peers="traefik prometheus" images="busybox traefik prometheus" harness=site
. "$(dirname "$0")/../lib/service_peers.sh"
. /src/tests/integration/lib/site_jobs.sh

form_cluster s1 c1
must steppe var put nomad/jobs/prometheus ca="$(steppe cluster ca show)"
must steppe acl policy apply -namespace default -job prometheus metrics - <<<'agent { policy = "read" }'
for name in traefik-nomad prometheus; do must steppe job run -detach /src/docs/examples/$name.nomad.hcl; done

server=$(container 'echo hello >/local/index.html; exec httpd -f -p $NOMAD_PORT_http -h /local')$'\nnetwork_mode = "host"'
service() { printf 'network {\nport "http" {}\n}\nservice {\nname = "%s"\nport = "http"\nprovider = "%s"\ntags = [%s]\n}' "$@"; }
submit web docker "$server" '' "$(service web nomad '"traefik.enable=true", "traefik.http.routers.web.rule=PathPrefix(`/`)"')"
submit measured docker "$server" '' "$(service measured consul '"metrics"')"
until_text "Traefik routes to a service" hello curl -sS -m 5 "http://${address[s1]}:8080/"

targets() {
  curl -sS -m 5 "http://${address[$(query job/prometheus/allocations '.[0].NodeName')]}:9090/api/v1/targets" |
    jq -r '[.data.activeTargets[] | "\(.labels.job) \(.health)\(.lastError)"] | sort | join(", ")'
}
until_text "Prometheus finds the service, and scrapes each agent once" '^measured [^,]*, steppe up, steppe up$' targets
until_text "with Steppe's own series" '"steppe_nodes"' \
  curl -sS -m 5 "http://${address[$(query job/prometheus/allocations '.[0].NodeName')]}:9090/api/v1/query?query=steppe_nodes"
expect_text "neither lacks a right" '^0$' query conditions '[.Conditions[] | select(.Kind == "access-denied")] | length'
end_test
