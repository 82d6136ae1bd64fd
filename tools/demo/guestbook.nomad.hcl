# The application of tools/run: PostgreSQL on a volume, and a web page that reads and writes it.
variable "registry" {
  type        = string
  description = "the address of the registry that has the images"
}

job "guestbook" {
  # The pause and the deadlines allow for emulated machines.
  meta {
    steppe_standby_pause = "30s"
  }

  update {
    healthy_deadline  = "14m"
    progress_deadline = "15m"
  }

  group "guestbook" {
    network {
      mode = "bridge"

      port "http" {
        static = 8081
        to     = 80
      }
    }

    service {
      name = "guestbook"
      port = "http"

      check {
        type     = "tcp"
        interval = "10s"
        timeout  = "10s"
      }
    }

    task "db" {
      driver       = "docker"
      kill_timeout = "30s"

      config {
        image = "${var.registry}/library/postgres:17"

        mount {
          source = "guestbook"
          target = "/var/lib/postgresql/data"
        }
      }

      secret "db" {
        provider = "nomad"
        path     = "nomad/jobs/guestbook"
      }

      env { POSTGRES_PASSWORD = "${secret.db.password}" }
    }

    task "page" {
      driver = "docker"

      config {
        image = "${var.registry}/library/guestbook:1"
        args  = ["busybox", "httpd", "-f", "-v", "-h", "/local"]
        init  = true
      }

      template {
        data        = file("tools/demo/guestbook.cgi")
        destination = "local/cgi-bin/guestbook"
        perms       = "755"
      }

      secret "db" {
        provider = "nomad"
        path     = "nomad/jobs/guestbook"
      }

      env {
        NODE       = "${node.unique.name}"
        PGHOST     = "127.0.0.1"
        PGUSER     = "postgres"
        PGPASSWORD = "${secret.db.password}"
      }

      resources { memory = 64 }
    }
  }
}
