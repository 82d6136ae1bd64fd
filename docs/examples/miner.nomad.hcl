# XMRig on every rig, with all its healthy NVIDIA GPUs. The check publishes the hash rate, and restarts a miner whose rate
# stays too low.
variable "image" {
  type = string # one with xmrig and its CUDA plugin, sh, wget, tr and sed
}
variable "pool" {
  type = string # HOST:PORT
}
variable "wallet" {
  type = string
}
variable "least_hashes" {
  default = 500 # a second
}

job "miner" {
  type = "system"

  group "miner" {
    restart {
      attempts = 5
      interval = "30m"
      delay    = "15s"
      mode     = "delay"
    }

    task "xmrig" {
      driver         = "docker"
      shutdown_delay = "1s"
      config {
        image   = var.image
        command = "xmrig"
        args    = ["--cuda", "--url", var.pool, "--user", var.wallet, "--rig-id", "${node.unique.name}", "--http-port", "8080"]
      }
      meta { steppe_all_devices = "nvidia/gpu" }
      resources {
        memory = 3072
        device "nvidia/gpu" {}
      }

      # The first number of "total" is the rate of the last ten seconds.
      template {
        destination = "local/rate.sh"
        data        = <<-SH
          rate=$(wget -qO- http://127.0.0.1:8080/2/summary | tr -d ' \n' | sed -n 's/.*"hashrate":{"total":\[\([0-9]*\).*/\1/p')
          echo "$rate hashes a second"
          echo "hashes_per_second 0$rate" >/secrets/metrics.prom
          [ "0$rate" -ge ${var.least_hashes} ] || exit 2
        SH
      }
      service {
        name = "miner"
        check {
          type     = "script"
          command  = "sh"
          args     = ["/local/rate.sh"]
          interval = "30s"
          timeout  = "10s"
          check_restart {
            limit = 4
            grace = "3m"
          }
        }
      }
    }
  }
}
