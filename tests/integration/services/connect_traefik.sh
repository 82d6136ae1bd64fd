#!/usr/bin/env bash
# (long) (host) Real Traefik with connectAware reaches a service that listens only behind its sidecar, as intentions allow.
# shellcheck disable=SC2016 # Traefik's rule
peers="traefik"
. "$(dirname "$0")/../lib/service_peers.sh"
configure; start_node
job hidden "$(script 'echo hello through Connect >/local/ok; exec httpd -f -p 127.0.0.1:9001 -h /local')" '' 'network { mode = "bridge" }
    service {
      name = "hidden"
      port = "9001"
      tags = ["traefik.enable=true", "traefik.http.routers.hidden.rule=PathPrefix(`/`)"]
      connect {
        sidecar_service {}
      }
    }'
traefik --entrypoints.web.address=127.0.0.1:8081 --providers.consulcatalog.connectAware=true --providers.consulcatalog.connectByDefault=true \
  --providers.consulcatalog.exposedByDefault=false --providers.consulcatalog.refreshInterval=1s --providers.consulcatalog.endpoint.address=127.0.0.1:8500 \
  --global.checkNewVersion=false --global.sendAnonymousUsage=false >>"$work/agent.log" 2>&1 &
started+=($!)
until_text "Traefik reaches it with its own certificate" '^hello through Connect' get http://127.0.0.1:8081/ok
steppe intention create -deny traefik hidden >/dev/null
until_text "an intention keeps Traefik out" '^50[02]$' status_code http://127.0.0.1:8081/ok
until_text "and the allocation says so" 'intentions do not allow "traefik"' events_of hidden
end_test
