# Runs a miner on all healthy GPUs of each rig, with that rig's own wallet. The image reads WALLET, POOL and WORKER.
# If it writes its hash rate to /secrets/metrics.prom, the web UI shows that.
variable "image" {
  default = "registry.example.org/miner:1"
}

job "rig" {
  type = "system"

  update {
    max_parallel     = 5
    min_healthy_time = "2m"
    auto_revert      = true
  }

  group "rig" {
    restart { mode = "delay" }

    task "mine" {
      driver = "docker"
      config { image = var.image }

      template {
        destination = "secrets/env"
        env         = true
        data        = <<-EOT
          WORKER={{ env "node.unique.name" }}
          POOL={{ envOrDefault "meta.pool" "pool.example.org:3333" }}
          WALLET={{ with nomadVar (printf "nomad/nodes/%s/rig" (env "node.unique.name")) }}{{ .wallet }}{{ end }}
        EOT
      }

      meta { steppe_all_devices = "gpu" }
      resources {
        memory = 1024
        device "gpu" {}
      }
    }
  }
}
