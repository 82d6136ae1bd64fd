#!/usr/bin/env bash
# A server that stands still for longer than a heartbeat may take does not blame its nodes.
# shellcheck source=tests/integration/lib/agent.sh
. /src/tests/integration/lib/agent.sh
# shellcheck source=tests/integration/lib/cluster.sh
. /src/tests/integration/lib/cluster.sh
export STEPPE_ADDR=http://$net.1:4646
cat >"$work/server1.hcl" <<HCL
data_dir  = "$work/server1"
bind_addr = "$net.1"
server {
  enabled           = true
  bootstrap_expect  = 1
  min_heartbeat_ttl = "1s"
  heartbeat_grace   = "4s"
}
HCL
client_config 4
start server1
start client4
until_text "the node is ready" ' ready' steppe node status
# With the client, so that no heartbeat waits in the socket: as when both are cut off by one paused host.
kill -STOP "${pids[client4]}" "${pids[server1]}"
sleep 8
kill -CONT "${pids[server1]}"
until_text "the server notices" 'this server stood still|missed its heartbeat' cat "$work/server1.log"
kill -CONT "${pids[client4]}"
until_text "the node is still ready" ' ready' steppe node status
expect_text "and was never down" '^0$' grep -c 'missed its heartbeat' "$work/server1.log"
end_test
