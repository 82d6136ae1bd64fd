#!/usr/bin/env bash
# (long) The manual's mining job on a stand-in rig, with a stand-in for XMRig's API: its check restarts a miner whose hash rate falls.
. "$(dirname "$0")/../lib/container.sh"
. "$(dirname "$0")/../lib/rig.sh"
nvidia_card 1 "RTX 3080" 10240
configure
devices_plugin >>"$work/agent.hcl"
start_node

summary() { printf "mkdir -p /tmp/2; printf %s >/tmp/2/summary" "'{\"hashrate\": {\\n  \"total\": [$1, 900.1, null]}}'"; }
miner="$(summary 812.5); exec httpd -f -p 8080 -h /tmp"
# Only the program and the times differ from the example.
ARGS="args = $(jq -cn --arg text "$miner" '["-c", $text]')" awk '
  /command = "xmrig"/ { print "command = \"sh\""; next }
  /"--cuda"/ { print ENVIRON["ARGS"]; next }
  { sub(/"30s"/, "\"1s\""); sub(/"3m"/, "\"1s\""); sub(/"15s"/, "\"1s\""); sub(/limit = 4/, "limit = 2"); print }
' /src/docs/examples/miner.nomad.hcl >"$work/miner.hcl"
lacks "the job is accepted without a warning" Warning steppe job run -detach -var image=busybox:1 -var pool=pool:3333 -var wallet=none "$work/miner.hcl"
checks() { steppe alloc checks "$(alloc_of miner)"; }
until_text "its check reads the hash rate" '812 hashes a second' checks
until_text "and publishes it" '^task_hashes_per_second\{job="miner".* 812$' steppe operator metrics -format prometheus
expect_text "the miner has not been restarted" '^1$' eval 'events_of miner | grep -c ^Started'
task=xmrig inside miner sh -c "$(summary 12.0)"
until_text "it is when the rate falls" '^2$' eval 'events_of miner | grep -c ^Started'
expect_text "by the check" '^Restart Signaled: .*check' events_of miner
end_test
