#!/usr/bin/env bash
# Disks written anew, copies that look alike, replaced hardware, and servers that leave, in a cluster that asks for introductions (long)
source "$(dirname "${BASH_SOURCE[0]}")/../lib/agent.sh"
source "$(dirname "${BASH_SOURCE[0]}")/../lib/cluster.sh"
export STEPPE_ADDR=http://$net.1:4646
for n in 1 2 3; do
  server_config $n
  sed -i '1i leave_on_terminate = true
s/^  enabled .*/&\n  min_heartbeat_ttl = "2s"\n  heartbeat_grace = "6s"\n  client_introduction { enforcement = "strict" }/' "$work/server$n.hcl"
done
# machine NUMBER NAME SERIAL DISK: an agent with a serial number and a disk of its own, which all have in one place.
machine() {
  client_config "$1"
  sed -i "s/^name .*/name = \"$2\"/; s|^data_dir .*|data_dir = \"$work/disk\"|" "$work/client$1.hcl"
  [ -n "${NOMAD_CLIENT_INTRO_TOKEN:-}" ] || echo "server { encrypt = \"$cluster_key\" }" >>"$work/client$1.hcl"
  echo 'acl { enabled = true }' >>"$work/client$1.hcl"
  mkdir -p "$work/disk" "$work/$4"
  # shellcheck disable=SC2016
  unshare --mount sh -ec 'mount --bind "$1" "$2"; mount -t tmpfs tmpfs /sys/firmware; mkdir -p /sys/firmware/devicetree/base
    printf %s "$3" >/sys/firmware/devicetree/base/serial-number; shift 3; exec "$@"' sh "$work/$4" "$work/disk" "$3" \
    "$bin/steppe" agent -config "$work/client$1.hcl" >"$work/client$1.log" 2>&1 </dev/null &
  pids[client$1]=$!
}
nodes() { steppe operator api /v1/nodes | jq -r '[.[] | .Name + " " + .ID + " " + .Status] | join(",")'; }
reached() { steppe operator api "/v1/client/stats?node_id=$id"; }
voters() { on "$1" steppe operator raft list-peers | grep -c true; }
leader() { steppe operator api /v1/status/leader | tr -d '"' | sed 's/:.*//; s/.*\.//'; }

for n in 1 2 3; do echo 'acl { enabled = true }' >>"$work/server$n.hcl"; start server$n; done
bootstrap_acls
machine 4 alpha board-1 first
until_text "a node" '^alpha [0-9a-f-]+ ready$' nodes
id=$(nodes | cut -d' ' -f2)

end KILL client4
machine 5 alpha board-1 second
until_text "a disk written anew finds its node" "takes the place of a node.*$id" cat "$work/client5.log"
until_text "which is ready" "^alpha $id ready$" nodes
until_text "and reached" '"Uptime"' reached

for copy in "6 board-2 on other hardware" "7 board-1 that looks alike"; do
  read -r n serial what <<<"$copy"
  cp -a "$work/second" "$work/copy$n"
  machine "$n" alpha "$serial" "copy$n"
  until_text "a copy $what is refused" 'this disk is a copy' cat "$work/client$n.log"
  until_text "the node is reached though the copy goes on" '"Uptime"' reached
  end TERM "client$n"
done
expect "the original was never refused" test "$(grep -c 'is a copy' "$work/client5.log")" = 0
expect_text "its events tell of the copies" "A copy of this node's disk was refused" steppe node status "$id"

expect_text "other hardware is approved" 'The next new machine named "alpha"' steppe node replace "$id"
end KILL client5
NOMAD_CLIENT_INTRO_TOKEN=$(steppe node intro create | tail -n 1) machine 8 alpha board-3 third
until_text "it takes the node's place, by a token" "takes the place of a node.*$id" cat "$work/client8.log"
until_text "and is ready" "^alpha $id ready$" nodes
until_text "and reached" '"Uptime"' reached
machine 5 alpha board-1 second
until_text "the old disk is refused" 'secret ID does not match' cat "$work/client5.log"
end KILL client5

first=$(leader) other=$((first % 3 + 1))
end TERM "server$first"
expect_text "a leader leaves by a signal" 'this server has left its cluster' cat "$work/server$first.log"
until_text "two servers are left" '^2$' voters $other
start "server$first"
until_text "it joins again" '^3$' voters $other
end KILL "server$other"
until_text "one is gone" '"Healthy": *false' on "$first" sh -c "'$bin/steppe' operator api /v1/operator/autopilot/health 2>&1"
end TERM "server$first"
expect_text "then none leaves" 'has not left its cluster.*no quorum' cat "$work/server$first.log"
end_test
