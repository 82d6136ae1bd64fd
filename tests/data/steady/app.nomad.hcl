# The middle tier. For each request it reads its template, and calls db by an upstream and by its virtual name.
job "app" {
  constraint {
    attribute = "${node.unique.name}"
    value     = "c2"
  }
  update { min_healthy_time = "100ms" }

  group "g" {
    disconnect {
      lost_after = "1000h"
      replace    = false
    }
    restart {
      attempts = 10
      delay    = "1s"
    }
    network {
      mode = "bridge"
      port "http" { to = 80 }
    }

    service {
      name = "app"
      port = "http"
      check {
        type     = "http"
        path     = "/out"
        interval = "1s"
        timeout  = "20s"
      }
      connect {
        sidecar_service {
          proxy {
            transparent_proxy { exclude_inbound_ports = ["http"] }
            upstreams {
              destination_name = "db"
              local_bind_port  = 5432
            }
          }
        }
      }
    }

    task "t" {
      driver       = "docker"
      kill_timeout = "100ms"
      config {
        image = "busybox:1"
        args  = ["httpd", "-f", "-h", "/local"]
      }
      template {
        destination = "local/out"
        splay       = "1ms"
        data        = <<-TEXT
          {{ key "word" }} {{ (nomadVar "nomad/jobs/app").password }}
          {{ len (service "db") }} {{ len (service "app|any") }}
        TEXT
      }
      template {
        destination = "local/cgi-bin/page"
        perms       = "755"
        data        = <<-SCRIPT
          #!/bin/sh
          printf 'Content-Type: text/plain\r\n\r\n'
          echo $(cat /local/out; wget -qO- 127.0.0.1:5432/table 2>&1; wget -qO- db.virtual.consul/table 2>&1)
        SCRIPT
      }
    }
  }
}
