# Backs up a host volume each night. The variable nomad/jobs/restic-backup holds restic's environment.
variable "volume" {
  default = "data"
}

job "restic-backup" {
  type = "batch"

  periodic {
    crons            = ["30 3 * * *"]
    prohibit_overlap = true
  }

  group "backup" {
    volume "data" {
      type      = "host"
      source    = var.volume
      read_only = true
    }

    task "restic" {
      driver = "docker"

      config {
        image      = "restic/restic:0.18.1"
        entrypoint = ["/bin/sh"]
        args = ["-ec", <<-SH
          restic cat config >/dev/null || restic init
          restic backup --host '${var.volume}' /data
          restic forget --host '${var.volume}' --keep-daily 7 --keep-weekly 4 --keep-monthly 6 --prune
          restic check --read-data-subset 5%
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
          {{ range (nomadVar "nomad/jobs/restic-backup").Tuples }}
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
