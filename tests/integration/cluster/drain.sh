#!/usr/bin/env bash
# A node's comings and goings: a drain takes its disk along, a signal drains it, a copy is refused.
source "$(dirname "${BASH_SOURCE[0]}")/../lib/agent.sh"
source "$(dirname "${BASH_SOURCE[0]}")/../lib/cluster.sh"
export STEPPE_ADDR=http://$net.1:4646
cat >"$work/server1.hcl" <<HCL
data_dir  = "$work/server1"
bind_addr = "$net.1"
server {
  enabled           = true
  bootstrap_expect  = 1
  min_heartbeat_ttl = "1s"
}
HCL
for n in 4 5 6; do
  client_config $n
  sed -i "s/servers = .*/servers = [\"$net.1\"]\n  drain_on_shutdown {}/; 1i leave_on_terminate = true" "$work/client$n.hcl"
done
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
node_of() { steppe operator api /v1/nodes | jq -r --arg name "client-$1" '.[] | select(.Name == $name) | .ID'; }
state_of() { steppe operator api /v1/nodes | jq -r --arg name "client-$1" '.[] | select(.Name == $name) | .Status + " " + .SchedulingEligibility'; }
# How often the task has seen each sum.
sums() { steppe alloc fs "$(running_alloc keeper)" alloc/data/sums | uniq -c; }

for config in "$work"/{server,client}*.hcl; do echo 'acl { enabled = true }' >>"$config"; done
start server1; start client4
bootstrap_acls
until_text "a node" 'ready eligible' state_of 4
steppe job run -detach "$work/keeper.hcl" >/dev/null
until_text "a task has written its disk" '^ *1 ' sums
start client5
until_text "another node" 'ready eligible' state_of 5
expect_text "a drain ends" 'Drain complete' steppe node drain -enable -yes "$(node_of 4)"
until_text "the disk has come along" '^ *2 ' sums
steppe node drain -disable "$(node_of 4)" >/dev/null

end TERM client5
expect_text "a signal drains the node before its agent ends" 'this node is drained' cat "$work/client5.log"
until_text "the disk has come back" '^ *3 ' sums
start client5
until_text "the node is eligible again with its agent" 'ready eligible' state_of 5

mkdir "$work/client6" && cp -a "$work/client4/client" "$work/client6/"
start client6
until_text "a copy of a node's state is refused" "this disk is a copy: node $(node_of 4) runs elsewhere" cat "$work/client6.log"
expect "it has started nothing" test -z "$(ls "$work/client6/alloc")"
until_text "the node itself goes on" '^ *3 ' sums
end TERM client6
for n in 4 5; do end KILL client$n; done
end_test
