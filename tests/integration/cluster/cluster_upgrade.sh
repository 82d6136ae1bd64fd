#!/usr/bin/env bash
# (long) A cluster of three is restarted server by server, goes to a program of the next cluster version and back, and at last
# stays there; a task runs through all of it.
. "$(dirname "$0")/../lib/site_plain.sh"
servers=(s1 s2 s3)
form_plain_cluster c1 s1 s2 s3

is_well() { query operator/autopilot/health '.Healthy and .FailureTolerance == 1'; }
# restart HOST PROGRAM
restart() { stop_agent_on "$1"; program[$1]=$bin/$2; start_agent_on "$1"; }
# All servers, one after the other: the next goes once the one before is well.
roll_to() {
  local host
  for host in s1 s2 s3; do
    restart $host "$1"
    until_text "$host runs $1 and the cluster is well" '^true$' is_well
  done
}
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
expect "a job" steppe job run "$work/one.hcl"

roll_to steppe
roll_to steppe-next
expect "what is written there" ask s2 steppe job run -detach "$work/one.hcl"
roll_to steppe
expect "is read by the program before" ask s3 steppe job inspect one

finalize() { steppe operator cluster finalize; }
restart s1 steppe-next
until_text "one of three is newer" '^1$' query operator/autopilot/health '[.Servers[] | select(.Name == "s1.global" and .Healthy)] | length'
until_text "which is too few to be final" "too old for cluster version [0-9]+|runs a newer program than" finalize
roll_to steppe-next
until_text "all of them are enough" "The upgrade is final" finalize
stop_agent_on s1
expect_text "the program before says what to do" "start a newer one" on s1 timeout 60 "$bin/steppe" agent -config s1/config
start_agent_on s1
until_text "and its data is whole" '^true$' is_well
[ "$(cat "$work/begun")" = begun ] && ok "the task ran through all of it" || bad "the task began $(wc -l <"$work/begun") times"
end_test
