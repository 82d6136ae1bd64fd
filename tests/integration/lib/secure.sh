# Sourced by the tests of `steppe cluster`. Host N has the address 10.98.0.N, and its own /etc, /var/lib and home in $work/N.
# shellcheck disable=SC2154 # variables of lib/agent.sh
[ "$(id -u)" = 0 ] || { printf 'SKIPPED %s: hosts in namespaces need root\n' "${0##*/}"; exit 0; }
[ -n "${STEPPE_OWN_NETWORK:-}" ] || STEPPE_OWN_NETWORK=1 exec unshare --net "$0" "$@"
. /src/tests/integration/lib/agent.sh
unset STEPPE_ADDR XDG_CONFIG_HOME
export HOME=$work no_proxy='*'
holders=() started=()
ip link set lo up
ip link add lan type bridge
ip addr add 10.98.0.254/24 dev lan
ip link set lan up

on() { nsenter -t "${holders[$1]}" -n -m -u -w env HOME="$work/$1" PATH="$work/$1/bin:$bin:$PATH" "${@:2}"; }

# As the Debian package leaves it.
add_host() {
  local home=$work/$1
  mkdir -p "$home"/{etc/steppe.d,overlay,lib,bin}
  cp /src/tools/package/steppe.hcl "$home/etc/steppe.d/"
  (cd "$home" && exec unshare --net --mount --uts sleep 100000) &
  holders[$1]=$!
  until grep -qs '^sleep' "/proc/$!/comm"; do sleep 0.02; done

  ip link add "host$1" master lan up type veth peer name eth0 netns $!
  on "$1" sh -ec "hostname host-$1
    mount -t overlay overlay -o lowerdir=/etc,upperdir=$home/etc,workdir=$home/overlay /etc
    mount --bind $home/lib /var/lib
    ip link set lo up; ip addr add 10.98.0.$1/24 dev eth0; ip link set eth0 up; ip route add default via 10.98.0.254"
}

start_host() {
  mkdir -p "$work/$1/lib/steppe"
  # shellcheck disable=SC2016 # that shell expands it
  on "$1" sh -c 'cd /var/lib/steppe; steppe agent -config /etc/steppe.d </dev/null >>agent.log 2>&1 & echo $! >agent.pid'
}
# stop_host N [SIGNAL]
stop_host() {
  local pid
  pid=$(cat "$work/$1/lib/steppe/agent.pid" 2>/dev/null) || return 0
  kill "-${2:-TERM}" "$pid" 2>/dev/null
  # The agent holds an fcntl lock, which flock(1) does not wait for.
  python3 -c 'import fcntl, sys; fcntl.lockf(open(sys.argv[1], "a"), fcntl.LOCK_EX)' "$work/$1/lib/steppe/lock"
  rm "$work/$1/lib/steppe/agent.pid"
}

admin() { on 1 steppe "$@"; }
query() { admin operator api "/v1/$1" </dev/null | jq -r "$2"; }
ready_nodes() { query nodes 'map(select(.Status == "ready").Name) | sort | join(" ")'; }
tolerance() { query operator/autopilot/health .FailureTolerance; }
node_id() { query nodes ".[] | select(.Name == \"host-$1\").ID"; }
enrolled() { jq -r "$2" "$work/$1/lib/steppe/enrollment.json"; }
# reached N: the servers have a connection from that node.
reached() { admin node meta read -node-id "$(node_id "$1")" >/dev/null && admin node meta apply -node-id "$(node_id "$1")" "seen=$RANDOM" && echo reached; }

at_end() {
  local n
  for n in "${!holders[@]}"; do
    stop_host "$n" KILL
    pgrep --ns "${holders[n]}" --nslist net | xargs -r kill -KILL
    tail -n 15 "$work/$n/lib/steppe/agent.log" | sed "s/^/host-$n: /" >>"$work/agent.log"
  done
  kill "${started[@]}"
  wait
} 2>/dev/null
