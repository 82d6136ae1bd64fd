#!/usr/bin/env bash
# A node whose link is cut, and that comes back: a server and two clients, each a host of its own (network namespaces on a bridge).
# What a job's `disconnect` block says is what happens on both sides of the cut, and one instance is left in the end.
. "$(dirname "$0")/../lib/agent.sh"
. "$(dirname "$0")/../lib/cluster.sh"
make_hosts 3 "10.209.$slot"
part() { ip link set "$tag-$1" down; }
mend() { ip link set "$tag-$1" up; }

cat >"$work/server.hcl" <<HCL
server {
  enabled           = true
  bootstrap_expect  = 1
  min_heartbeat_ttl = "1s"
  heartbeat_grace   = "1s"
}
HCL
cat >"$work/client.hcl" <<HCL
client {
  enabled = true
  servers = ["$net.1"]
}
plugin "raw_exec" {
  config {
    enabled = true
  }
}
HCL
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
  expect "$1 is taken" on 1 steppe job run -detach "$work/$1.hcl"
}
# The allocs of a job as "NODE:CLIENT-STATUS:DESIRED-STATUS", sorted.
allocs() { on 1 steppe operator api "/v1/job/$1/allocations" | jq -r '[.[] | "\(.NodeName):\(.ClientStatus):\(.DesiredStatus)"] | sort | join(" ")'; }
# The hosts on which tasks of a job run in truth.
tasks() {
  local process
  for process in $(pgrep -x sleep); do
    tr '\0' '\n' 2>/dev/null <"/proc/$process/environ" | grep -qx "NOMAD_JOB_ID=$1" || continue
    tr '\0' '\n' 2>/dev/null <"/proc/$process/environ" | sed -n "s|^NOMAD_ALLOC_DIR=$work/data-client-\([0-9]*\)/.*|host-\1|p"
  done | sort | paste -sd ' '
}

start_on_host 1 server; start_on_host 2 client
until_text "the first node is ready" 'host-2 .*ready' on 1 steppe node status
run waits 'lost_after = "10m"
      replace = false'
run returns 'lost_after = "10m"
      reconcile = "keep_original"'
run moves 'lost_after = "10m"
      reconcile = "keep_replacement"'
run ends 'stop_on_client_after = "4s"'
for job in waits returns moves ends; do until_text "$job runs" '^host-2:running:run$' allocs $job; done
start_on_host 3 client
until_text "the second node is ready" 'host-3 .*ready' on 1 steppe node status

part 2
until_text "the node is disconnected" 'host-2 .*disconnected' on 1 steppe node status
until_text "waits: unknown, and nothing in its place" '^host-2:unknown:run$' allocs waits
until_text "returns: unknown, with a replacement" '^host-2:unknown:run host-3:running:run$' allocs returns
until_text "moves: the same" '^host-2:unknown:run host-3:running:run$' allocs moves
until_text "ends: its node ends the task" '^(host-3)?$' tasks ends
until_text "ends: replaced" '^host-2:lost:stop host-3:running:run$' allocs ends
expect_text "what waits goes on" '^host-2$' tasks waits

mend 2
until_text "the node is back" 'host-2 .*ready' on 1 steppe node status
until_text "waits: the one there is" '^host-2:running:run$' allocs waits
until_text "returns: the first one stays" '^host-2:running:run host-3:complete:stop$' allocs returns
until_text "moves: the second one stays" '^host-2:complete:stop host-3:running:run$' allocs moves
for job in waits:2 returns:2 moves:3 ends:3; do until_text "one task of ${job%:*}" "^host-${job#*:}\$" tasks "${job%:*}"; done
end_test
