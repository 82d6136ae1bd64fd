# PostgreSQL on the volume "notes", and a web page with its rows. docs/getting-started.md has the steps.
job "notes" {
  group "db" {
    shutdown_delay = "1s"

    # Only the cluster's hosts and their tasks reach this port.
    meta { steppe_private_ports = "db" }

    network {
      port "db" { static = 5432 }
    }

    volume "data" {
      type   = "host"
      source = "notes"
    }

    service {
      name = "notes-db"
      port = "db"

      check {
        type     = "tcp"
        interval = "5s"
        timeout  = "2s"
      }
    }

    task "postgres" {
      driver       = "docker"
      kill_timeout = "30s"

      config {
        image = "postgres:17"
        ports = ["db"]
      }

      volume_mount {
        volume      = "data"
        destination = "/var/lib/postgresql/data"
      }

      secret "db" {
        provider = "nomad"
        path     = "nomad/jobs/notes"
      }

      env { POSTGRES_PASSWORD = "${secret.db.password}" }
    }
  }

  group "web" {
    shutdown_delay = "1s"

    network {
      port "http" { to = 80 }
    }

    service {
      name = "notes"
      port = "http"

      check {
        type     = "http"
        path     = "/"
        interval = "5s"
        timeout  = "2s"
      }
    }

    # This task stands for your application: it writes the page from the database.
    task "page" {
      driver = "docker"

      config {
        image = "postgres:17"
        init  = true
        args = ["sh", "-c", <<-SH
          while sleep 2; do
            psql -qH -o /alloc/data/new -c 'create table if not exists notes (note text); table notes' &&
              mv /alloc/data/new /alloc/data/index.html
          done
        SH
        ]
      }

      secret "db" {
        provider = "nomad"
        path     = "nomad/jobs/notes"
      }

      env {
        PGHOST            = "notes-db.service.consul"
        PGUSER            = "postgres"
        PGPASSWORD        = "${secret.db.password}"
        PGCONNECT_TIMEOUT = "5"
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
