# Traefik on port 8080 of every node. It routes to the services whose tags ask for it.
job "traefik" {
  type = "system"

  group "traefik" {
    network {
      port "http" { static = 8080 }
    }

    task "traefik" {
      driver = "docker"

      # With ACLs, this gives the task a CONSUL_HTTP_TOKEN, which Traefik reads.
      consul {}

      config {
        image        = "traefik:v3"
        network_mode = "host"
        args = [
          "--entrypoints.web.address=:8080",
          "--providers.consulcatalog.exposedByDefault=false",
          "--providers.consulcatalog.watch=true",
          "--global.checkNewVersion=false",
          "--global.sendAnonymousUsage=false",
        ]
      }
    }
  }
}
