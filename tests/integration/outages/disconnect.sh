#!/usr/bin/env bash
# A node whose link is cut, and that comes back: a server and two clients.
# What a job's `disconnect` block says is what happens on both sides of the cut, and one instance is left in the end.
. "$(dirname "$0")/../lib/site_plain.sh"

run() {  # JOB DISCONNECT
  cat >"$work/$1.hcl" <<HCL
job "$1" {
  group "g" {
    disconnect {
      $2
    }
    reschedule {
      delay = "5s"
    }
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sleep"
        args    = ["100000"]
      }
      resources {
        cpu    = 20
        memory = 16
      }
    }
  }
}
HCL
  expect "$1 is taken" steppe job run -detach "$work/$1.hcl"
}
# The allocs of a job as "NODE:CLIENT-STATUS:DESIRED-STATUS", sorted.
allocs() { steppe operator api "/v1/job/$1/allocations" | jq -r '[.[] | "\(.NodeName):\(.ClientStatus):\(.DesiredStatus)"] | sort | join(" ")'; }
# The hosts on which tasks of a job run in truth.
tasks() {
  pgrep -x sleep | sed 's|.*|/proc/&/environ|' | xargs grep -lszx "NOMAD_JOB_ID=$1" |
    xargs -r sed -zn "s|^NOMAD_ALLOC_DIR=$work/\(c[0-9]\)/.*|\1|p" 2>/dev/null | sort -z | xargs -0
}

server_settings=$'min_heartbeat_ttl = "1s"\nheartbeat_grace = "1s"' form_plain_cluster s1 c1
run waits 'lost_after = "10m"
      replace = false'
run returns 'lost_after = "10m"
      reconcile = "keep_original"'
run moves 'lost_after = "10m"
      reconcile = "keep_replacement"'
run ends 'stop_on_client_after = "4s"'
for job in waits returns moves ends; do until_text "$job runs" '^c1:running:run$' allocs $job; done
add_plain_hosts c2
start_agent_on c2
until_text "the second node is ready" ' c2 .*ready' steppe node status

ip link set to-c1 down
until_text "the node is disconnected" ' c1 .*disconnected' steppe node status
until_text "waits: unknown, and nothing in its place" '^c1:unknown:run$' allocs waits
until_text "returns: unknown, with a replacement" '^c1:unknown:run c2:running:run$' allocs returns
until_text "moves: the same" '^c1:unknown:run c2:running:run$' allocs moves
until_text "ends: its node ends the task" '^(c2)?$' tasks ends
until_text "ends: replaced" '^c1:lost:stop c2:running:run$' allocs ends
expect_text "what waits goes on" '^c1$' tasks waits

ip link set to-c1 up
until_text "the node is back" ' c1 .*ready' steppe node status
until_text "waits: the one there is" '^c1:running:run$' allocs waits
until_text "returns: the first one stays" '^c1:running:run c2:complete:stop$' allocs returns
until_text "moves: the second one stays" '^c1:complete:stop c2:running:run$' allocs moves
for job in waits:c1 returns:c1 moves:c2 ends:c2; do until_text "one task of ${job%:*}" "^${job#*:}\$" tasks "${job%:*}"; done
end_test
