# A web app with PostgreSQL. Before the first run: steppe var put nomad/jobs/shop password=...
variable "version" {
  default = "1"
}

job "shop" {
  group "db" {
    network {
      port "db" { to = 5432 }
    }

    service {
      name = "shop-db"
      port = "db"
      task = "postgres"

      check {
        type     = "script"
        command  = "pg_isready"
        args     = ["-h", "127.0.0.1"]
        interval = "5s"
        timeout  = "5s"
      }
    }

    shutdown_delay = "1s"

    # The data is in the container. For data that lasts, mount a volume.
    task "postgres" {
      driver = "docker"

      config {
        image = "postgres:17"
        ports = ["db"]
      }

      template {
        data        = "POSTGRES_PASSWORD={{ with nomadVar \"nomad/jobs/shop\" }}{{ .password }}{{ end }}"
        destination = "secrets/env"
        env         = true
      }
    }
  }

  group "web" {
    count = 3

    network {
      port "http" { to = 80 }
    }

    service {
      name = "shop"
      port = "http"
      tags = ["traefik.enable=true", "traefik.http.routers.shop.rule=PathPrefix(`/`)"]

      check {
        type     = "http"
        path     = "/"
        interval = "2s"
        timeout  = "2s"
      }
    }

    # Time for the load balancer to drop an instance before it is stopped.
    shutdown_delay = "5s"

    update {
      min_healthy_time  = "2s"
      healthy_deadline  = "2m"
      progress_deadline = "3m"
      auto_revert       = true
    }

    # Writes the page from the database. It restarts when the database moves.
    task "page" {
      driver = "docker"

      config {
        image = "postgres:17"
        init  = true
        args = ["sh", "-c", <<-SH
          while :; do
            psql -At -o /alloc/data/new -c "select 'shop ${var.version}, from ' || version()" &&
              mv /alloc/data/new /alloc/data/index.html && sleep 30
            sleep 1
          done
        SH
        ]
      }

      template {
        data        = <<-ENV
          PGUSER=postgres
          PGPASSWORD={{ with nomadVar "nomad/jobs/shop" }}{{ .password }}{{ end }}
          PGHOST=shop-db.service.consul
          {{ range service "shop-db" }}PGPORT={{ .Port }}{{ end }}
        ENV
        destination = "secrets/env"
        env         = true
        splay       = "1s"
      }

      resources { memory = 64 }
    }

    task "server" {
      driver = "docker"

      config {
        image = "busybox:1"
        init  = true
        args  = ["httpd", "-f", "-h", "/alloc/data"]
        ports = ["http"]
      }

      resources { memory = 32 }
    }
  }
}
