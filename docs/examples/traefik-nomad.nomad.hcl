# Traefik on port 8080 of every node. It routes to the services of the nomad provider whose tags ask for it.
job "traefik-nomad" {
  type = "system"

  group "traefik" {
    network {
      port "http" { static = 8080 }
    }

    task "traefik" {
      driver = "docker"

      # Traefik reads NOMAD_TOKEN. The task's own socket to the API needs no certificate, and services need no policy.
      identity { env = true }

      config {
        image        = "traefik:v3"
        network_mode = "host"
        args = [
          "--entrypoints.web.address=:8080",
          "--providers.nomad.exposedByDefault=false",
          "--providers.nomad.endpoint.address=unix:///secrets/api.sock",
          "--providers.nomad.refreshInterval=5s",
          "--global.checkNewVersion=false",
          "--global.sendAnonymousUsage=false",
        ]
      }
    }
  }
}
