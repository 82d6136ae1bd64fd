#!/usr/bin/env bash
# (long) Three servers and two clients find each other by configuration files as Nomad has them, run one job
# between them, and go on when one of them dies.
. "$(dirname "$0")/../lib/site_plain.sh"
servers=(s1 s2 s3)
add_plain_hosts s1 s2 s3 c1 c2
# An address may have a port.
sed -i 's/^\(retry_join.*\)"\]$/server_join {\n\1:4648"]\nretry_interval = "15s"\n}/' s?/config/agent.hcl
sed -i -E '/servers =/s/(\.[12])"/\1:4647"/g' c?/config/agent.hcl
instances() { ask "$1" query job/web/allocations '[.[] | select(.ClientStatus == "running" and .DesiredStatus == "run")] | "\(length) on \([.[].NodeName] | unique | length) nodes"'; }
members() { ask "$1" query agent/members '.Members | map(.Status) | join(" ")'; }

form_plain_cluster s3 c2 s1 c1 s2
until_text "the servers have a leader" '^s[123]$' ask s1 leader
until_text "all three are members" '^alive alive alive$' members s2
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
expect "a client passes a job on to the leader" ask c1 steppe job run -detach "$work/web.hcl"
until_text "it runs on both clients" '^4 on 2 nodes$' instances s2
alloc=$(ask s1 steppe operator api /v1/job/web/allocations | jq -r '.[] | select(.NodeName == "c2") | .ID' | head -n 1)
for host in s1 s2 s3 c1; do until_text "its log is read through $host" '^on [0-3]$' ask $host steppe alloc logs "$alloc" t; done
expect_text "a command runs inside through another client" '^inside$' ask c1 steppe alloc exec -t=false -i=false "$alloc" /bin/echo inside

old=$(ask s1 leader)
stop_agent_on "$old" KILL
other=$(next_server "$old")
until_text "the leader is killed: another one leads" "^s[^${old#s}]$" ask "$other" leader
until_text "the job is still there" '^4 on 2 nodes$' instances "$other"
expect "and takes a change" ask "$other" steppe job run -detach "$work/web.hcl"
start_agent_on "$old"
until_text "the killed one comes back as the same member" '^alive alive alive$' members "$other"
until_text "and answers again" '^4 on 2 nodes$' instances "$old"

other_id() { ask "$1" steppe operator raft list-peers | awk -v me="$2" 'index($1, me ".") == 1 {print $2}'; }
now=$(ask "$old" leader); next=$(next_server "$now")
expect_text "an operator hands the leadership over" '^Transferred leadership' ask "$old" steppe operator raft transfer-leadership -peer-id="$(other_id "$old" "$next")"
until_text "the other one leads" "^$next$" ask "$old" leader
until_text "the servers are healthy, and one may fail" '^FailureTolerance: 1$' ask "$old" steppe operator autopilot health

cat >"$work/lonely.hcl" <<HCL
data_dir  = "$work/lonely"
bind_addr = "$gateway"
client {
  enabled = true
  server_join {
    retry_join     = ["127.0.0.1"]
    retry_max      = 2
    retry_interval = "500ms"
  }
}
HCL
expect_text "a client that finds nobody ends after retry_max" "no server was found in the 1 s .*127.0.0.1:4647" timeout 60 "$bin/steppe" agent -config "$work/lonely.hcl"

# LeakSanitizer reports only when a program exits.
for host in c1 c2 s1 s2 s3; do stop_agent_on $host; done
end_test
