# Runs on two machines of the pool `web`, for tests/integration/machines/machine_profiles.sh.
job "answering" {
  node_pool = "web"

  group "answering" {
    count = 2

    update {
      min_healthy_time  = "1s"
      healthy_deadline  = "50m"
      progress_deadline = "1h"
    }

    migrate {
      min_healthy_time = "1s"
    }

    network {
      port "http" { static = 8080 }
    }

    service {
      name     = "answering"
      provider = "nomad"
      port     = "http"

      check {
        type     = "tcp"
        interval = "5s"
        timeout  = "5s"
      }
    }

    task "answering" {
      driver = "docker"

      artifact { source = "http://10.96.0.254:8000/journal.image" }

      config {
        load  = "journal.image"
        image = "journal:1"
        init  = true
        ports = ["http"]
        args  = ["/bin/busybox", "sh", "-ec", "echo hello >/local/index.html; exec httpd -f -p 8080 -h /local"]
      }

      resources {
        cpu    = 50
        memory = 32
      }
    }
  }
}
