# Applies a repository's folder every five minutes. The node needs git, and steppe in /usr.
# The token needs the policy that `steppe cluster plan` prints.
# Whoever may submit jobs in its namespace can read the token, so give it a namespace that only administrators use:
#
#   steppe namespace apply ops
#   steppe var put -namespace ops nomad/jobs/pull url=https://git.example.org/site.git token=TOKEN
#   steppe job run -namespace ops pull.nomad.hcl
job "pull" {
  type = "batch"

  periodic {
    crons            = ["*/5 * * * *"]
    prohibit_overlap = true
  }

  group "pull" {
    # The next run is the retry.
    restart {
      attempts = 0
    }

    reschedule {
      attempts = 0
    }

    task "apply" {
      driver = "exec"

      # This gives the task the API's socket.
      identity {
        file = true
      }

      template {
        destination = "secrets/env"
        env         = true
        data        = <<-EOT
          {{ with nomadVar "nomad/jobs/pull" }}
          REPOSITORY={{ .url.Value | toJSON }}
          STEPPE_TOKEN={{ .token.Value | toJSON }}
          {{ end }}
        EOT
      }

      config {
        command = "/bin/sh"
        args = ["-ec", <<-EOT
          git clone --quiet "$REPOSITORY" local/site
          steppe cluster apply -address "$NOMAD_UNIX_ADDR" -prune local/site
        EOT
        ]
      }
    }
  }
}
