# Makes a host volume equal to one of its backups. The variable nomad/jobs/restic-restore holds restic's environment.
variable "volume" {
  default = "data"
}

job "restic-restore" {
  type = "batch"

  parameterized {
    meta_optional = ["snapshot"]
  }

  meta {
    snapshot = "latest"
  }

  group "restore" {
    volume "data" {
      type   = "host"
      source = var.volume
    }

    task "restic" {
      driver = "docker"

      config {
        image      = "restic/restic:0.18.1"
        entrypoint = ["/bin/sh"]
        args = ["-ec", <<-SH
          restic restore --host '${var.volume}' --delete --verify --target /data "$NOMAD_META_snapshot:/data"
        SH
        ]
      }

      volume_mount {
        volume      = "data"
        destination = "/data"
      }

      template {
        destination = "secrets/restic.env"
        env         = true
        data        = <<-ENV
          RESTIC_CACHE_DIR=/local/cache
          {{ range (nomadVar "nomad/jobs/restic-restore").Tuples }}
          {{ .K }}={{ .V | toJSON }}
          {{ end }}
        ENV
      }

      resources {
        memory = 512
      }
    }
  }
}
