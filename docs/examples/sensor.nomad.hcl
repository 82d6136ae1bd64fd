# Reads a device's temperature, and serves the last reading. It needs no link to do so.
job "sensor" {
  type      = "system"
  node_pool = "field"

  update {
    max_parallel     = 10
    min_healthy_time = "30s"
    auto_revert      = true
  }

  group "sensor" {
    shutdown_delay = "1s"

    network {
      port "http" { to = 80 }
    }

    service {
      name     = "sensor"
      provider = "nomad"
      port     = "http"
      check {
        type     = "http"
        path     = "/latest"
        interval = "10s"
        timeout  = "2s"
      }
    }

    task "read" {
      driver = "docker"
      config {
        image   = "busybox"
        init    = true
        ports   = ["http"]
        command = "sh"
        args    = ["/local/read.sh"]
      }

      # `steppe node meta apply interval=10` renders this again, and restarts the task.
      template {
        destination = "local/read.sh"
        data        = <<-EOT
          httpd -p 80 -h /dev/shm
          while true; do
            (date -u; cat /sys/class/thermal/thermal_zone*/temp) >/dev/shm/next
            mv /dev/shm/next /dev/shm/latest
            sleep {{ envOrDefault "meta.interval" "60" | parseInt }}
          done
        EOT
      }

      resources { memory = 16 }
    }
  }
}
