#!/usr/bin/env bash
# The only server gets TLS by a reload, loses its keyring, and is rebuilt from nothing while its client runs a task.
# shellcheck source=tests/integration/lib/agent.sh
. "$(dirname "$0")/../lib/agent.sh"
# shellcheck source=tests/integration/lib/cluster.sh
. "$(dirname "$0")/../lib/cluster.sh"
export STEPPE_ADDR=http://$net.1:4646
cd "$work" || exit 1
server_config 1
sed -i '/retry_join/d; s/bootstrap_expect = 3/bootstrap_expect = 1/' server1.hcl
client_config 4
sed -i "s/servers = .*/servers = [\"$net.1\"]/" client4.hcl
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
old_task() { if [ -d "/proc/$(cat old.pid)" ]; then echo runs; else echo ended; fi; }

start server1
start client4
until_text "the node is ready" '^ready' node
run_job old
old=$(running_alloc old)

expect "a variable is written" steppe var put kept a=secret
steppe operator root keyring recovery-key "$work/server1" >recovery.key
end TERM server1
echo damage >server1/server/keyring
expect_text "a damaged keyring names the way back" 'move it away.*keyring recover' "$bin/steppe" agent -config server1.hcl
rm server1/server/keyring
start server1
recover() { steppe operator root keyring recover <recovery.key && steppe var get -item a kept; }
until_text "which works" '^secret' recover

end KILL server1
rm -r server1
start server1
until_text "the node says why it is not ready in the new cluster" '^initializing .*steppe node rejoin' node
until_text "so does its health" 'tasks belong to cluster' curl -s "http://$net.4:4646/v1/agent/health"
expect_text "its task runs on" runs old_task
expect_text "one command lets it join" 'Orphaned allocations that it keeps: 1' steppe node rejoin -all
run_job new
until_text "the old task is stopped" ended old_task
expect "the garbage is collected" steppe system gc
expect_text "the old data is kept" precious cat "client4/alloc/$old/t/local/data"
expect_text "and listed" "$old" on 4 steppe node orphans -self
expect_text "until it is deleted" 'Deleted: 1' on 4 steppe node orphans -self -delete
expect "for good" test ! -e "client4/alloc/$old"

expect "the job is purged" steppe job stop -purge -detach new
collected() { steppe system gc; steppe operator api /v1/allocations; }
until_text "with its allocation" '^\[\]' collected
expect "a snapshot without allocations is saved" steppe operator snapshot save night.snap
run_job newer
end KILL server1
rm -r server1
start server1
until_text "the node waits in the next cluster" '^initializing' node
expect "the snapshot is restored there" steppe operator snapshot restore night.snap
run_job new

steppe tls ca create >/dev/null
steppe tls cert create -server >/dev/null
steppe tls cert create -client >/dev/null
# with_tls AGENT ROLE UPGRADE_MODE
with_tls() {
  sed -i '/^tls /d' "$1.hcl"
  echo "tls { rpc = true, rpc_upgrade_mode = $3, ca_file = \"$work/nomad-agent-ca.pem\", cert_file = \"$work/global-$2-nomad.pem\", key_file = \"$work/global-$2-nomad-key.pem\" }" >>"$1.hcl"
}
with_tls server1 server true
end TERM server1
start server1
until_text "in upgrade mode a client without a certificate is served" '^new ' on 4 steppe job status
with_tls server1 server false
kill -HUP "${pids[server1]}"
until_text "and shut out when a reload ends that mode" 'refuses our certificate' cat client4.log
with_tls client4 client false
kill -HUP "${pids[client4]}"
until_text "until a reload gives it one" '^new ' on 4 steppe job status
sed -i 's/^tls { /tls { http = true, /' server1.hcl
kill -HUP "${pids[server1]}"
until_text "a reload turns HTTPS on" "$net.1:4647" curl -sk "https://$net.1:4646/v1/status/leader"
end_test
