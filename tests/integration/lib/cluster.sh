# Sourced by the tests of clusters, after lib/agent.sh: agents on loopback addresses of their own, $net.1 and up. Servers 1 to 3 share
# a key, clients work for them. After `make_hosts`, each agent has a network namespace instead.
# shellcheck disable=SC2154 # variables are shared with the script that sources this
net=127.2.$slot
cluster_key=$(openssl rand -base64 32)
declare -A pids=()
writer=  # a process of the test's own that ends with it
tag=h$$  # the bridge of `make_hosts`
host_count=0

server_config() {
  cat >"$work/server$1.hcl" <<HCL
name      = "server-$1"
data_dir  = "$work/server$1"
bind_addr = "$net.$1"
server {
  enabled          = true
  bootstrap_expect = 3
  encrypt          = "$cluster_key"
  retry_join       = ["$net.1", "$net.2", "$net.3"]
}
HCL
}
client_config() {
  cat >"$work/client$1.hcl" <<HCL
name      = "client-$1"
data_dir  = "$work/client$1"
bind_addr = "$net.$1"
client {
  enabled = true
  servers = ["$net.1", "$net.2", "$net.3"]
}
plugin "raw_exec" {
  config {
    enabled = true
  }
}
HCL
}
# start NAME [PROGRAM]
start() { "$bin/${2:-steppe}" agent -config "$work/$1.hcl" >>"$work/$1.log" 2>&1 </dev/null & pids[$1]=$!; }
# end SIGNAL NAME
end() { kill "-$1" "${pids[$2]}"; wait "${pids[$2]}" 2>/dev/null; unset "pids[$2]"; }

# make_hosts COUNT NET: host N is the network namespace $tag-N, with the address NET.N, behind the bridge's port $tag-N.
make_hosts() {
  local n
  host_count=$1 net=$2
  ip link add "$tag" up type bridge || { bad "a bridge of its own"; exit 1; }

  for n in $(seq "$host_count"); do
    ip netns add "$tag-$n"
    ip link add "$tag-$n" master "$tag" up type veth peer name eth0 netns "$tag-$n"
    ip -n "$tag-$n" link set lo up
    ip -n "$tag-$n" link set eth0 up
    ip -n "$tag-$n" address add "$net.$n/24" dev eth0
  done
}
# start_on_host NUMBER CONFIGURATION: the node host-NUMBER, which has a data directory for each configuration.
start_on_host() {
  ip netns exec "$tag-$1" "$bin/steppe" agent -config "$work/$2.hcl" -node "host-$1" -data-dir "$work/data-$2-$1" \
    >>"$work/host-$1.log" 2>&1 </dev/null &
  pids[host-$1]=$!
}

# on NUMBER COMMAND...: asks that agent.
on() {
  if [ "$host_count" = 0 ]; then STEPPE_ADDR=http://$net.$1:4646 "${@:2}"
  else ip netns exec "$tag-$1" env "PATH=$bin:$PATH" STEPPE_ADDR=http://127.0.0.1:4646 "${@:2}"; fi
}
# Commands that follow are asked with the first token of a cluster that has ACLs.
bootstrap_acls() {
  until_text "the first token" '"SecretID"' steppe acl bootstrap -json
  NOMAD_TOKEN=$(jq -r .SecretID "$work/out"); export NOMAD_TOKEN
}
at_end() {
  local name
  touch "$work/agent.log"
  [ -n "$writer" ] && kill "$writer" 2>/dev/null
  for name in "${!pids[@]}"; do kill -TERM "${pids[$name]}" 2>/dev/null; done
  for name in "${!pids[@]}"; do wait "${pids[$name]}" 2>/dev/null; done
  if [ "$failures" != 0 ]; then for name in "$work"/*.log; do echo "--- ${name##*/}"; tail -n 25 "$name"; done; fi

  for name in $(seq "$host_count"); do ip netns del "$tag-$name" 2>/dev/null; done
  [ "$host_count" = 0 ] || ip link del "$tag" 2>/dev/null
}
