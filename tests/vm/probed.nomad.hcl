# Six instances of tests/support/answering.c, of which a drain may take one.
variable "source" {
  type = string
}

job "answering" {
  group "web" {
    count = 6

    network {
      port "http" {}
    }
    update {
      min_healthy_time = "2s"
    }
    migrate {
      max_parallel     = 1
      min_healthy_time = "2s"
    }

    task "server" {
      driver = "exec"
      # Time for whoever sends it work to hear that it goes.
      shutdown_delay = "8s"

      artifact {
        source = var.source
      }
      config {
        command = "local/answering-service"
      }
      resources {
        cpu    = 50
        memory = 32
      }
    }
  }
}
