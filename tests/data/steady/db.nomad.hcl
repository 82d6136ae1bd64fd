# The last tier: a file on a host volume, served through Connect only.
job "db" {
  constraint {
    attribute = "${node.unique.name}"
    value     = "c1"
  }
  update { min_healthy_time = "100ms" }

  group "g" {
    network { mode = "bridge" }

    volume "data" {
      type   = "host"
      source = "data"
    }

    service {
      name = "db"
      port = "5432"
      connect {
        sidecar_service {}
      }
    }

    task "t" {
      driver       = "docker"
      kill_timeout = "100ms"
      config {
        image = "busybox:1"
        args  = ["sh", "-c", "echo row >/data/table; while sleep 0.2; do echo tick $((i += 1)); done & exec httpd -f -h /data -p 127.0.0.1:5432"]
      }
      volume_mount {
        volume      = "data"
        destination = "/data"
      }
    }
  }
}
