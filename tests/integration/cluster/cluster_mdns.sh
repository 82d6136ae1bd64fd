#!/usr/bin/env bash
# Four hosts (network namespaces on a bridge of their own) that are told no address at all: three servers and a client find each
# other by multicast DNS, and again after all of them have other addresses.
. "$(dirname "$0")/../lib/agent.sh"
tag=m$$
declare -A pids=()
at_end() {
  local name n
  for name in "${!pids[@]}"; do kill -TERM "${pids[$name]}" 2>/dev/null; done
  for name in "${!pids[@]}"; do wait "${pids[$name]}" 2>/dev/null; done
  if [ "$failures" != 0 ]; then for name in "${!pids[@]}"; do echo "--- $name"; tail -n 30 "$work/$name.log"; done; fi
  touch "$work/agent.log"
  for n in 1 2 3 4; do ip netns del "$tag-$n" 2>/dev/null; done
  ip link del "$tag" 2>/dev/null
}
ip link add "$tag" type bridge && ip link set "$tag" up || { bad "a bridge of its own"; exit 1; }
for n in 1 2 3 4; do
  ip netns add "$tag-$n"
  ip link add "$tag-$n" type veth peer name eth0 netns "$tag-$n"
  ip link set "$tag-$n" master "$tag" up
  ip -n "$tag-$n" link set lo up; ip -n "$tag-$n" link set eth0 up; ip -n "$tag-$n" address add "10.31.7.$n/24" dev eth0
  role=$([ "$n" = 4 ] && echo client || echo server)
  cat >"$work/host-$n.hcl" <<HCL
name     = "host-$n"
data_dir = "$work/data-$n"
$role {
  enabled = true
  $([ "$role" = server ] && echo 'bootstrap_expect = 3')
  server_join {
    retry_join     = ["provider=mdns"]
    retry_interval = "5s"
  }
}
HCL
done
on() { ip netns exec "$tag-$1" env "PATH=$bin:$PATH" STEPPE_ADDR=http://127.0.0.1:4646 "${@:2}"; }
start() { ip netns exec "$tag-$1" "$bin/steppe" agent -config "$work/host-$1.hcl" >>"$work/host-$1.log" 2>&1 </dev/null & pids[host-$1]=$!; }
for n in 4 1 2 3; do start $n; done
until_text "three servers are one cluster" '^3$' sh -c "ip netns exec $tag-1 env STEPPE_ADDR=http://127.0.0.1:4646 $bin/steppe operator raft list-peers | grep -c ':4647.*true'"
until_text "the client works for them" 'ready' on 1 steppe node status
for name in "${!pids[@]}"; do kill -TERM "${pids[$name]}"; wait "${pids[$name]}"; done
for n in 1 2 3 4; do ip -n "$tag-$n" address flush dev eth0 scope global; ip -n "$tag-$n" address add "10.32.9.$((n + 20))/24" dev eth0; done
for n in 1 2 3 4; do start $n; done
until_text "they find each other at other addresses" '^3$' sh -c "ip netns exec $tag-2 env STEPPE_ADDR=http://127.0.0.1:4646 $bin/steppe operator raft list-peers | grep -c '10.32.9.*:4647.*true'"
until_text "and the client them" 'ready' on 3 steppe node status
end_test
