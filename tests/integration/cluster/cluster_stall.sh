#!/usr/bin/env bash
# A server that stands still for longer than a heartbeat may take does not blame its nodes.
. "$(dirname "$0")/../lib/site_plain.sh"
server_settings=$'min_heartbeat_ttl = "1s"\nheartbeat_grace = "4s"' form_plain_cluster s1 c1

# With the client, so that no heartbeat waits in the socket: as when both are cut off by one paused host.
kill -STOP "$(agent_on c1)" "$(agent_on s1)"
sleep 8
kill -CONT "$(agent_on s1)"
until_text "the server notices" 'this server stood still|missed its heartbeat' cat s1/agent.log
kill -CONT "$(agent_on c1)"
until_text "the node is still ready" ' ready' steppe node status
expect_text "and was never down" '^0$' grep -c 'missed its heartbeat' s1/agent.log
end_test
