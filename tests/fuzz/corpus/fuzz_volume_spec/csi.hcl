type = "csi"
id = "a"
capacity_min = "1GiB"
secrets { key = 1 }
topology_request {
  required {
    topology { segments { rack = "1" } }
  }
}
