#!/usr/bin/env bash
# The only server gets TLS by a reload, loses its keyring, and is rebuilt from nothing while its client runs a task.
. "$(dirname "$0")/../lib/site_plain.sh"
run_job() {
  cat >"$1.hcl" <<HCL
job "$1" {
  group "g" {
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "echo \$\$ >$work/$1.pid; echo precious >local/data; exec sleep 300"]
      }
    }
  }
}
HCL
  expect "job $1 is taken" steppe job run -detach "$1.hcl"
  until_text "and runs" '^[0-9a-f]{8}-' running_alloc "$1"
}
node() { steppe operator api /v1/nodes | jq -r '.[] | "\(.Status) \(.StatusDescription)"'; }
old_task() { if on c1 test -d "/proc/$(cat old.pid)"; then echo runs; else echo ended; fi; }

form_plain_cluster s1 c1
run_job old
old=$(running_alloc old)

expect "a variable is written" steppe var put kept a=secret
steppe operator root keyring recovery-key "$work/s1/data" >recovery.key
stop_agent_on s1
echo damage >s1/data/server/keyring
expect_text "a damaged keyring names the way back" 'move it away.*keyring recover' steppe_on s1 agent -config s1/config
rm s1/data/server/keyring
start_agent_on s1
recover() { steppe operator root keyring recover <recovery.key && steppe var get -item a kept; }
until_text "which works" '^secret' recover

stop_agent_on s1 KILL
rm -r s1/data
start_agent_on s1
until_text "the node says why it is not ready in the new cluster" '^initializing .*steppe node rejoin' node
until_text "so does its health" 'tasks belong to cluster' curl -s "http://${address[c1]}:4646/v1/agent/health"
expect_text "its task runs on" runs old_task
expect_text "one command lets it join" 'Orphaned allocations that it keeps: 1' steppe node rejoin -all
run_job new
until_text "the old task is stopped" ended old_task
expect "the garbage is collected" steppe system gc
expect_text "the old data is kept" precious cat "c1/data/alloc/$old/t/local/data"
expect_text "and listed" "$old" ask c1 steppe node orphans -self
expect_text "until it is deleted" 'Deleted: 1' ask c1 steppe node orphans -self -delete
expect "for good" test ! -e "c1/data/alloc/$old"

expect "the job is purged" steppe job stop -purge -detach new
collected() { steppe system gc; steppe operator api /v1/allocations; }
until_text "with its allocation" '^\[\]' collected
expect "a snapshot without allocations is saved" steppe operator snapshot save night.snap
run_job newer
stop_agent_on s1 KILL
rm -r s1/data
start_agent_on s1
until_text "the node waits in the next cluster" '^initializing' node
expect "the snapshot is restored there" steppe operator snapshot restore night.snap
run_job new

steppe tls ca create >/dev/null
steppe tls cert create -server >/dev/null
steppe tls cert create -client >/dev/null
# with_tls HOST ROLE UPGRADE_MODE
with_tls() {
  echo "tls { rpc = true, rpc_upgrade_mode = $3, ca_file = \"$work/nomad-agent-ca.pem\", cert_file = \"$work/global-$2-nomad.pem\", key_file = \"$work/global-$2-nomad-key.pem\" }" >"$1/config/tls.hcl"
}
with_tls s1 server true
stop_agent_on s1
start_agent_on s1
until_text "in upgrade mode a client without a certificate is served" '^new ' ask c1 steppe job status
with_tls s1 server false
kill -HUP "$(agent_on s1)"
until_text "and shut out when a reload ends that mode" 'refuses our certificate' cat c1/agent.log
with_tls c1 client false
kill -HUP "$(agent_on c1)"
until_text "until a reload gives it one" '^new ' ask c1 steppe job status
sed -i 's/^tls { /tls { http = true, /' s1/config/tls.hcl
kill -HUP "$(agent_on s1)"
until_text "a reload turns HTTPS on" "${address[s1]}:4647" curl -sk "https://${address[s1]}:4646/v1/status/leader"
end_test
