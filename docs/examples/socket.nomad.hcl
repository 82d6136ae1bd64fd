# Switches a machine by a socket that runs Tasmota, for `steppe machine poweron` and `powercycle`. The machine's firmware
# must start it when power returns. Name it for a machine with: steppe machine power set NAME -job socket -meta host=ADDRESS
job "socket" {
  type = "batch"

  parameterized {
    meta_required = ["action", "machine", "host"]
  }

  group "switch" {
    # A second attempt could cut the power of a machine that is booting.
    restart { attempts = 0 }
    reschedule { attempts = 0 }

    task "switch" {
      driver = "docker"

      config {
        image   = "busybox"
        command = "sh"
        args    = ["/local/switch"]
      }

      # The socket itself waits for ten seconds, so it comes back on even if this task does not live that long.
      template {
        destination = "local/switch"
        data        = <<-SH
          command=Power%20On
          [ "$NOMAD_META_action" = on ] || command=Backlog%20Power%20Off%3BDelay%20100%3BPower%20On
          exec wget -T 10 -O - "http://$NOMAD_META_host/cm?cmnd=$command"
        SH
      }

      resources { memory = 32 }
    }
  }
}
