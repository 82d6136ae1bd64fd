#!/usr/bin/env bash
# A cluster of three is restarted server by server, goes to a program of the next cluster version and back, and at last
# stays there; a task runs through all of it.
. "$(dirname "$0")/../lib/agent.sh"
. "$(dirname "$0")/../lib/cluster.sh"
for n in 1 2 3; do server_config $n; done
client_config 4
# All servers, one after the other: the next goes once the one before is well.
roll_to() {
  local n
  for n in 1 2 3; do
    kill -TERM "${pids[server$n]}"; wait "${pids[server$n]}"
    start "server$n" "$1"
    until_text "server-$n runs $1 and the cluster is well" '^true$' sh -c \
      "STEPPE_ADDR=http://$net.4:4646 $bin/steppe operator api /v1/operator/autopilot/health | jq '.Healthy and .FailureTolerance == 1'"
  done
}
for name in server1 server2 server3 client4; do start $name steppe; done
until_text "the client is ready" '^1$' sh -c "STEPPE_ADDR=http://$net.4:4646 $bin/steppe node status | grep -c ready"
cat >"$work/one.hcl" <<HCL
job "one" {
  update { min_healthy_time = "1s" }
  group "g" {
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "echo begun >>$work/begun; exec sleep 98764"]
      }
    }
  }
}
HCL
expect "a job" on 4 steppe job run "$work/one.hcl"

roll_to steppe
roll_to steppe-next
expect "what is written there" on 2 steppe job run -detach "$work/one.hcl"
roll_to steppe
expect "is read by the program before" on 3 steppe job inspect one

finalize() { on 4 steppe operator cluster finalize; }
restart() { kill -TERM "${pids[$1]}"; wait "${pids[$1]}"; start "$1" "$2"; }
restart server1 steppe-next
until_text "one of three is newer" '^1$' sh -c \
  "STEPPE_ADDR=http://$net.4:4646 $bin/steppe operator api /v1/operator/autopilot/health | jq '[.Servers[] | select(.Name == \"server-1.global\" and .Healthy)] | length'"
until_text "which is too few to be final" "too old for cluster version [0-9]+|runs a newer program than" finalize
roll_to steppe-next
until_text "all of them are enough" "The upgrade is final" finalize
kill -TERM "${pids[server1]}"; wait "${pids[server1]}"
expect_text "the program before says what to do" "start a newer one" timeout 60 "$bin/steppe" agent -config "$work/server1.hcl"
start server1 steppe-next
until_text "and its data is whole" '^true$' sh -c \
  "STEPPE_ADDR=http://$net.4:4646 $bin/steppe operator api /v1/operator/autopilot/health | jq '.Healthy and .FailureTolerance == 1'"
[ "$(cat "$work/begun")" = begun ] && ok "the task ran through all of it" || bad "the task began $(wc -l <"$work/begun") times"
end_test
