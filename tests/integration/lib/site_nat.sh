# Sourced after lib/site.sh: home routers, each with one host behind it. Nothing from outside gets to that host.
# shellcheck disable=SC2154 # lib/site.sh sets work and gateway
on_router_of() { nsenter "--net=/run/netns/router-$1" "${@:2}"; }

# add_router HOST: with $round_trip_ms, its uplink has that delay.
add_router() {
  mkdir -p /run/netns
  must ip netns add "router-$1"
  if [ -n "${round_trip_ms:-}" ]; then
    /src/tests/integration/programs/delay_line.py "line-$1" wan $((round_trip_ms / 2)) &
    disown
    await ip link set wan netns "router-$1"
    must ip link set "line-$1" master lan up
  else
    must ip link add "line-$1" master lan up type veth peer name wan netns "router-$1"
  fi

  must on_router_of "$1" sh -ec 'ip link set wan up; sysctl -qw net.ipv4.ip_forward=1'
  must on_router_of "$1" nft 'add table ip home
    add chain ip home out { type nat hook postrouting priority 100; }
    add rule ip home out oifname wan masquerade random
    add chain ip home in { type filter hook input priority 0; }
    add rule ip home in iifname wan drop
    add chain ip home pass { type filter hook forward priority 0; }
    add rule ip home pass iifname wan ct state new drop'
  forget_connections "$1"
}

# forget_connections HOST: Linux forgets what it has masqueraded behind an address that is removed.
forget_connections() {
  must on_router_of "$1" sh -ec "ip -4 addr flush dev wan; sleep 0.5; ip addr add 10.96.0.20${1#?}/24 dev wan"
}

# behind_nat HOST [ADDRESS]: each boot needs that again. The address is in 192.168.8.0/24.
behind_nat() {
  [ -e "/run/netns/router-$1" ] || add_router "$1"
  if ip link show "to-$1" >/dev/null 2>&1; then
    must ip link set "to-$1" netns "router-$1"
    must on_router_of "$1" sh -ec "ip addr add 192.168.8.1/24 dev to-$1; ip link set to-$1 up"
  fi
  must on "$1" sh -ec "ip -4 addr flush dev eth0; ip addr add ${2:-192.168.8.2}/24 dev eth0
    ip route replace default via 192.168.8.1"
}

# join_behind_nat HOST [ADDRESS]
join_behind_nat() {
  add_host "$1"
  behind_nat "$@"
  enroll "$1" join "$(join_token client)"
  await node_is "$1" ready
}

# unplug_from_nat HOST: its cable is then in no network, as after cut_link.
unplug_from_nat() { must on_router_of "$1" ip link set "to-$1" netns 1; }
back_on_lan() {
  unplug_from_nat "$1"
  must ip link set "to-$1" master lan up
  set_address "$1" "${address[$1]}"
}

# narrow_uplink HOST MEGABITS-A-SECOND: with a queue of half a second, as home routers have.
narrow_uplink() { must on_router_of "$1" tc qdisc replace dev wan root tbf rate "$2mbit" burst 16k latency 500ms; }
