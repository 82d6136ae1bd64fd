rollout {
  image           = "0.1.1"
  datacenter      = ["edge-*"]
  waves           = [5, "25%"]
  max_unavailable = "10%"
  window          = "0 2 * * *"
  window_duration = "3h"
  time_zone       = "Europe/Berlin"
  bandwidth       = "10MiB"
  auto_revert     = true
  canaries        = 2
  meta {
    rack = "r1"
  }
}
