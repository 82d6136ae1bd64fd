# Serves what the job "builder" publishes, on port 8700 of the node that has the volume. It cannot read the key.
job "channel" {
  namespace = "builder"

  group "web" {
    network {
      port "http" {
        static = 8700
      }
    }

    volume "builder" {
      type      = "host"
      source    = "builder"
      read_only = true
    }

    task "httpd" {
      driver = "docker"

      config {
        image = "busybox:1"
        args  = ["sh", "-c", "until cd /builder/channel; do sleep 5; done; exec httpd -f -p 8700"]
        ports = ["http"]
        init  = true
      }

      volume_mount {
        volume      = "builder"
        destination = "/builder"
      }

      resources {
        memory = 32
      }
    }
  }
}
