#!/usr/bin/env bash
# (long) Three servers and two clients on addresses of their own find each other by configuration files as Nomad has them, run one job
# between them, and go on when one of them dies.
. "$(dirname "$0")/../lib/agent.sh"
. "$(dirname "$0")/../lib/cluster.sh"
for n in 1 2 3; do
  cat >"$work/server$n.hcl" <<HCL
name      = "server-$n"
data_dir  = "$work/server$n"
bind_addr = "$net.$n"
server {
  enabled          = true
  bootstrap_expect = 3
  encrypt          = "$cluster_key"
  server_join {
    retry_join     = ["$net.1", "$net.2", "$net.3:4648"]
    retry_interval = "15s"
  }
}
HCL
done
for n in 4 5; do client_config $n; done
sed -i -E '/servers =/s/(\.[12])"/\1:4647"/g' "$work"/client?.hcl # An address may have a port.
leader() { on "$1" steppe operator api /v1/status/leader | tr -d '"' | sed "s/^$net\.//; s/:.*//"; }
instances() { on "$1" steppe operator api /v1/job/web/allocations | jq -r '[.[] | select(.ClientStatus == "running" and .DesiredStatus == "run")] | "\(length) on \([.[].NodeName] | unique | length) nodes"'; }

for name in server3 client5 server1 client4 server2; do start "$name"; done
until_text "the servers have a leader" '^[123]$' leader 1
until_text "all three are members" '^3 3$' sh -c "STEPPE_ADDR=http://$net.2:4646 $bin/steppe operator api /v1/agent/members | jq -r '\"\(.Members | length) \([.Members[] | select(.Status == \"alive\")] | length)\"'"
until_text "both clients are ready" '^2$' sh -c "STEPPE_ADDR=http://$net.3:4646 $bin/steppe node status | grep -c ready"
cat >"$work/web.hcl" <<'HCL'
job "web" {
  group "g" {
    count = 4
    reschedule {
      delay          = "5s"
      delay_function = "constant"
      unlimited      = true
    }
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "echo on $NOMAD_ALLOC_INDEX; exec sleep 100000"]
      }
      resources {
        cpu    = 20
        memory = 16
      }
    }
  }
}
HCL
expect "a client passes a job on to the leader" on 4 steppe job run -detach "$work/web.hcl"
until_text "it runs on both clients" '^4 on 2 nodes$' instances 2
alloc=$(on 1 steppe operator api /v1/job/web/allocations | jq -r '.[] | select(.NodeName == "client-5") | .ID' | head -n 1)
for n in 1 2 3 4; do until_text "its log is read through agent $n" '^on [0-3]$' on "$n" steppe alloc logs "$alloc" t; done
expect_text "a command runs inside through another client" '^inside$' on 4 steppe alloc exec -t=false -i=false "$alloc" /bin/echo inside

old=$(leader 1)
end KILL "server$old"
other=$((old % 3 + 1))
until_text "the leader is killed: another one leads" "^[^$old]$" leader "$other"
until_text "the job is still there" '^4 on 2 nodes$' instances "$other"
expect "and takes a change" on "$other" steppe job run -detach "$work/web.hcl"
start "server$old"
until_text "the killed one comes back as the same member" '^3 3$' sh -c "STEPPE_ADDR=http://$net.$other:4646 $bin/steppe operator api /v1/agent/members | jq -r '\"\(.Members | length) \([.Members[] | select(.Status == \"alive\")] | length)\"'"
until_text "and answers again" '^4 on 2 nodes$' instances "$old"

other_id() { on "$1" steppe operator raft list-peers | awk -v me="server-$2" 'index($1, me ".") == 1 {print $2}'; }
now=$(leader "$old"); next=$((now % 3 + 1))
expect_text "an operator hands the leadership over" '^Transferred leadership' on "$old" steppe operator raft transfer-leadership -peer-id="$(other_id "$old" "$next")"
until_text "the other one leads" "^$next$" leader "$old"
until_text "the servers are healthy, and one may fail" '^FailureTolerance: 1$' on "$old" steppe operator autopilot health

cat >"$work/lonely.hcl" <<HCL
data_dir  = "$work/lonely"
bind_addr = "$net.6"
client {
  enabled = true
  server_join {
    retry_join     = ["$net.7"]
    retry_max      = 2
    retry_interval = "500ms"
  }
}
HCL
expect_text "a client that finds nobody ends after retry_max" "no server was found in the 1 s .*$net.7:4647" timeout 60 "$bin/steppe" agent -config "$work/lonely.hcl"
end_test
