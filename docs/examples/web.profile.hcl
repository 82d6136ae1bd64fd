# Gives the machines of the pool `web` a registry mirror, a kernel setting and an extension (docs/profiles.md).
profile "web" {
  select {
    node_pool = ["web"]
  }

  rollout {
    max_unavailable = "10%"
  }
}

kernel {
  sysctl = { "vm.swappiness" = 10 }
}

extensions {
  use = ["shares"]
}

agent {
  plugin "docker" {
    config {
      registry "docker.io" { mirrors = ["https://mirror.example.org"] }
    }
  }
}
