#!/usr/bin/env bash
# A condition's safe next step is a button, and a job's first screen shows its addresses and allocations.
. "$(dirname "$0")/../lib/site.sh"
form_cluster s1
must steppe node eligibility -disable "$(node_id s1)"
must steppe job run -detach - <<'HCL'
job "web" {
  constraint {
    attribute = "${node.unique.name}"
    value     = "s1"
  }
  update { min_healthy_time = "1s" }
  group "g" {
    network {
      port "http" { to = 80 }
    }
    task "t" {
      driver = "docker"
      config {
        image = "busybox:1"
        args  = ["httpd", "-f"]
        ports = ["http"]
      }
    }
  }
}
HCL
until_text "the condition names the command" 'node eligibility -enable' steppe health
expect "the page runs it, and fits a phone" env STEPPE_ADDR="$NOMAD_ADDR" node /src/agent/ui/tests/next_step.js web
end_test
