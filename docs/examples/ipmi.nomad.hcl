# Switches a machine by IPMI, for `steppe machine poweron` and `powercycle`. The variable nomad/jobs/ipmi has the items
# user and password. Name it for a machine with: steppe machine power set NAME -job ipmi -meta host=ADDRESS
job "ipmi" {
  type = "batch"

  parameterized {
    meta_required = ["action", "machine", "host"]
  }

  group "switch" {
    # A second attempt could cut the power of a machine that is booting.
    restart { attempts = 0 }
    reschedule { attempts = 0 }

    task "ipmitool" {
      driver = "docker"

      config {
        image   = "debian:13-slim" # An image that has ipmitool also works without the internet.
        command = "sh"
        args    = ["/local/switch"]
      }

      template {
        destination = "secrets/env"
        env         = true
        data        = <<-ENV
          {{ with nomadVar "nomad/jobs/ipmi" -}}
          IPMI_USER={{ .user.Value | toJSON }}
          IPMI_PASSWORD={{ .password.Value | toJSON }}
          {{- end }}
        ENV
      }

      # Most controllers refuse to cycle a machine that is off.
      template {
        destination = "local/switch"
        data        = <<-SH
          set -e
          command -v ipmitool || { apt-get update && apt-get install -y --no-install-recommends ipmitool; }
          power() { ipmitool -I lanplus -H "$NOMAD_META_host" -U "$IPMI_USER" -E chassis power "$1"; }
          case $(power status) in
            *off) power on ;;
            *on) [ "$NOMAD_META_action" = on ] || power cycle ;;
            *) exit 1 ;;
          esac
        SH
      }

      resources { memory = 256 }
    }
  }
}
