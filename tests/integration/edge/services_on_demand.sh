#!/usr/bin/env bash
# An edge node copies only the services that DNS, templates, Connect and Consul's API ask for, and keeps them offline.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
form_cluster s1
client_settings='edge = true' join_hosts c1

service() { printf 'service {\nname = "%s"\nprovider = "%s"\nport = "http"\ntags = ["%s"]\n}\n' "$@"; }
# offer TAG: one allocation on s1 has all these services.
offer() {
  submit offers docker "$(container 'sleep 1000')" "" "$(pinned_to s1)
    network {
      port \"http\" {}
    }
    $(for name in by-dns by-template by-api unasked; do service $name consul "$1"; done)"
}
# meshed JOB HOST SCRIPT [LINES-OF-THE-PROXY]
meshed() {
  submit "$1" docker "$(container "$3")" "" "$(pinned_to "$2")
    network { mode = \"bridge\" }
    service {
      name = \"$1\"
      port = 8080
      connect {
        sidecar_service {
          proxy {
            ${4:-}
          }
        }
      }
    }"
}
resolve() { on c1 dig +tries=1 +time=10 -p 8600 @127.0.0.1 "$@"; }
consul() { on c1 curl -sS -H "X-Consul-Token: $NOMAD_TOKEN" "http://127.0.0.1:8500/v1/$1"; }
holds() { on c1 grep -qa "$1" /var/lib/steppe/client/catalog-copy; }

offer first
await runs_on offers s1
submit reader docker "$(container 'sleep 1000')" \
  "$(template '{{ range service "by-template" }}{{ .Tags }}{{ end }}' local/out 'change_mode = "noop"')" "$(pinned_to c1)"
await runs_on reader c1
until_text "a template gets its service" first in_task reader 'cat /local/out'
expect_text "the first query of a name is answered" '^10.96.0.1$' resolve +short by-dns.service.consul
expect_text "so is a node's name" '^10.96.0.1$' resolve +short s1.node.consul
expect_text "a name that nobody offers does not exist" NXDOMAIN resolve nothing.service.consul
expect_text "Consul's API gets its service" '"first"' consul health/service/by-api

offer second
until_text "changes follow" second in_task reader 'cat /local/out'
until_text "in DNS too" '^10.96.0.1$' resolve +short second.by-dns.service.consul

meshed back s1 'echo meshed >/tmp/index.html; httpd -f -p 8080 -h /tmp'
meshed front c1 'until wget -qO- 127.0.0.1:9000; do sleep 1; done; sleep 1000' \
  $'upstreams {\ndestination_name = "back"\nlocal_bind_port = 9000\n}'
must steppe intention create front back
until_text "a sidecar finds its upstream" '^meshed' output_of front
await holds back-sidecar-proxy
expect "the disk has nothing of another service" not holds unasked

stop_agent_on c1
on c1 sync -f /var/lib
power_off c1
boot_host c1
cut_link c1
start_agent_on c1
until_text "a name in use resolves after a boot without a link" '^10.96.0.1$' resolve +short by-dns.service.consul
expect_text "another one fails, but is not denied" SERVFAIL resolve by-nobody.service.consul

restore_link c1
until_text "a listing gets all services" unasked consul catalog/services
await holds unasked
await in_task reader true
rendered=$(in_task reader 'stat -c %z /local/out')
stop_agent_on c1
start_agent_on c1
await not holds unasked
until_text "the next agent drops the rest, and no template sees a gap" "^${rendered% *}" in_task reader 'stat -c %z /local/out'

must steppe job stop -detach offers
until_text "a stopped service goes" NXDOMAIN resolve by-dns.service.consul
end_test
