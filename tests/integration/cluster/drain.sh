#!/usr/bin/env bash
# A node's comings and goings: a drain takes its disk along, a signal drains it, a copy is refused.
. "$(dirname "$0")/../lib/site_plain.sh"
with_acls=yes
server_settings='min_heartbeat_ttl = "1s"' add_plain_hosts s1
client_settings='drain_on_shutdown {}' agent_settings='leave_on_terminate = true' add_plain_hosts c1 c2 c3
cat >"$work/keeper.hcl" <<'HCL'
job "keeper" {
  group "g" {
    shutdown_delay = "200ms"
    ephemeral_disk { migrate = true }
    update { max_parallel = 0 }
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "[ -e local/big ] || head -c 5000000 /dev/urandom >local/big; md5sum <local/big >>../alloc/data/sums; exec sleep 600"]
      }
    }
  }
}
HCL
state_of() { query nodes ".[] | select(.Name == \"$1\") | .Status + \" \" + .SchedulingEligibility"; }
# How often the task has seen each sum.
sums() { steppe alloc fs "$(running_alloc keeper)" alloc/data/sums | uniq -c; }

form_plain_cluster s1 c1
until_text "a node" 'ready eligible' state_of c1
steppe job run -detach "$work/keeper.hcl" >/dev/null
until_text "a task has written its disk" '^ *1 ' sums
start_agent_on c2
until_text "another node" 'ready eligible' state_of c2
expect_text "a drain ends" 'Drain complete' steppe node drain -enable -yes "$(node_id c1)"
until_text "the disk has come along" '^ *2 ' sums
steppe node drain -disable "$(node_id c1)" >/dev/null

stop_agent_on c2
expect_text "a signal drains the node before its agent ends" 'this node is drained' cat c2/agent.log
until_text "the disk has come back" '^ *3 ' sums
start_agent_on c2
until_text "the node is eligible again with its agent" 'ready eligible' state_of c2

mkdir "$work/c3/data" && cp -a "$work/c1/data/client" "$work/c3/data/"
start_agent_on c3
until_text "a copy of a node's state is refused" "this disk is a copy: node $(node_id c1) runs elsewhere" cat c3/agent.log
expect "it has started nothing" test -z "$(ls "$work/c3/data/alloc")"
until_text "the node itself goes on" '^ *3 ' sums
end_test
