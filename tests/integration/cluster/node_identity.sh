#!/usr/bin/env bash
# Disks written anew, copies that look alike, replaced hardware, and servers that leave, in a cluster that asks for introductions (long)
. "$(dirname "$0")/../lib/site_plain.sh"
servers=(s1 s2 s3) with_acls=yes
server_settings=$'min_heartbeat_ttl = "2s"\nheartbeat_grace = "6s"\nclient_introduction { enforcement = "strict" }' \
  agent_settings='leave_on_terminate = true' form_plain_cluster s1 s2 s3

# machine HOST SERIAL [ORIGINAL]: starts a node named alpha, with a blank disk or a copy of that host's.
machine() {
  add_plain_hosts "$1"
  sed -i 's/^name .*/name = "alpha"/; s|^data_dir .*|data_dir = "/var/lib/node"|' "$1/config/agent.hcl"
  [ -n "${NOMAD_CLIENT_INTRO_TOKEN:-}" ] || configure "$1" "server { encrypt = \"$cluster_key\" }"
  [ $# = 2 ] || cp -a "$3/lib/node" "$1/lib/"

  must on "$1" sh -ec "mount -t tmpfs tmpfs /sys/firmware; mkdir -p /sys/firmware/devicetree/base
    printf $2 >/sys/firmware/devicetree/base/serial-number"
  start_agent_on "$1"
}
nodes() { steppe operator api /v1/nodes | jq -r '[.[] | .Name + " " + .ID + " " + .Status] | join(",")'; }
reached() { steppe operator api "/v1/client/stats?node_id=$id"; }
voters() { ask "$1" steppe operator raft list-peers | grep -c true; }

machine c1 board-1
until_text "a node" '^alpha [0-9a-f-]+ ready$' nodes
id=$(nodes | cut -d' ' -f2)

stop_agent_on c1 KILL
machine c2 board-1
until_text "a disk written anew finds its node" "takes the place of a node.*$id" cat c2/agent.log
until_text "which is ready" "^alpha $id ready$" nodes
until_text "and reached" '"Uptime"' reached

for copy in "c3 board-2 on other hardware" "c4 board-1 that looks alike"; do
  read -r host serial what <<<"$copy"
  machine "$host" "$serial" c2
  until_text "a copy $what is refused" 'this disk is a copy' cat "$host/agent.log"
  until_text "the node is reached though the copy goes on" '"Uptime"' reached
  stop_agent_on "$host"
done
expect "the original was never refused" test "$(grep -c 'is a copy' c2/agent.log)" = 0
expect_text "its events tell of the copies" "A copy of this node's disk was refused" steppe node status "$id"

expect_text "other hardware is approved" 'The next new machine named "alpha"' steppe node replace "$id"
stop_agent_on c2 KILL
NOMAD_CLIENT_INTRO_TOKEN=$(steppe node intro create | tail -n 1) machine c5 board-3
until_text "it takes the node's place, by a token" "takes the place of a node.*$id" cat c5/agent.log
until_text "and is ready" "^alpha $id ready$" nodes
until_text "and reached" '"Uptime"' reached
: >c2/agent.log
start_agent_on c2
until_text "the old disk is refused" 'secret ID does not match' cat c2/agent.log
stop_agent_on c2 KILL

first=$(leader)
other=$(next_server "$first")
stop_agent_on "$first"
expect_text "a leader leaves by a signal" 'this server has left its cluster' cat "$first/agent.log"
until_text "two servers are left" '^2$' voters "$other"
start_agent_on "$first"
until_text "it joins again" '^3$' voters "$other"
stop_agent_on "$other" KILL
until_text "one is gone" '"Healthy": *false' ask "$first" api operator/autopilot/health
stop_agent_on "$first"
expect_text "then none leaves" 'has not left its cluster.*no quorum' cat "$first/agent.log"
end_test
