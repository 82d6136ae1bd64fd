#!/usr/bin/env bash
# A command whose evaluation is canceled in favour of another still reports how its change ends.
. "$(dirname "$0")/../lib/agent.sh"
cd "$work" || exit 1
start_agent -dev
cat >web.hcl <<'HCL'
job "web" {
  update { min_healthy_time = "1s" }
  task "t" {
    driver = "raw_exec"
    config {
      command = "/bin/sleep"
      args    = ["9999"]
    }
  }
}
HCL

# four_times WORD...: queues the command's evaluations behind a paused broker, which then runs at most two of them.
four_times() {
  local n pids=()
  expect "the broker pauses" steppe operator scheduler set-config -pause-eval-broker=true
  for n in 1 2 3 4; do
    steppe "$@" >"$n.log" 2>&1 &
    pids+=($!)
    until_text "$2 $n waits" 'Monitoring evaluation' cat "$n.log"
  done

  expect "the broker resumes" steppe operator scheduler set-config -pause-eval-broker=false
  for n in 1 2 3 4; do expect "$2 $n succeeds" wait "${pids[n - 1]}"; done
  expect_text "though evaluations were canceled" 'Another evaluation of the job does its work' cat ./[1-4].log
}

four_times job run web.hcl
for n in 1 2 3 4; do expect_text "run $n has followed the deployment" 'Deployment completed successfully' cat "$n.log"; done

four_times job stop web
no_match "a stop follows no deployment" 'Monitoring deployment' ./[1-4].log
end_test
