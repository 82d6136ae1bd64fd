# Makes the machines of tools/run a secure cluster: node-1 creates it, and the others join by tokens.
#
# In $state, admin.token is the administrator's token and ca.pem the cluster's root certificate.
# shellcheck disable=SC2154 # tools/demo/processes.sh sets the variables

# on_node N ARGUMENT...: the administrator's `steppe` on that machine.
on_node() {
  STEPPE_ADDR=https://127.0.0.1:$(tls_port "$1") STEPPE_CACERT=$state/ca.pem STEPPE_TOKEN=$(cat "$state/admin.token") \
    timeout --foreground 30 "$tree/portable/steppe" "${@:2}" </dev/null
}

# Prints the first machine that knows a leader.
speaker() {
  local n
  for n in $(connected_nodes); do
    [[ $(on_node "$n" operator api -X GET /v1/status/leader 2>/dev/null) == \"$lan.* ]] && { echo "$n"; return 0; }
  done
  return 1
}
on_any() { local n; n=$(speaker) && on_node "$n" "$@"; }
api() {
  local answer
  answer=$(on_any operator api -X GET "$1") && [[ $answer == [[\{\"]* ]] || { echo "${answer:-no leader}" >&2; return 1; }
  echo "$answer"
}
leader_node() { api /v1/status/leader 2>/dev/null | sed -n "s/^\"$lan\.\([0-9]*\):.*/\1/p"; }
running_on() {
  api "/v1/job/$1/allocations" |
    sdk jq -r 'map(select(.ClientStatus == "running" and .DesiredStatus == "run").NodeName) | sort | join(" ")'
}

# Lines "ID MACHINE".
voters() {
  api /v1/operator/raft/configuration |
    sdk jq -er '.Servers[] | select(.Voter) | "\(.ID) \(.Address | split(":")[0] | split(".")[3])"'
}

# Exactly the connected machines are ready, and the job hello has all its instances on them.
whole() {
  local n there
  [ "$(api /v1/nodes | sdk jq 'map(select(.Status == "ready")) | length')" = "$(connected_nodes | wc -l)" ] || return 1
  [ -e "$state/cluster.job" ] || return 0

  there=$(running_on hello)
  for n in $(nodes); do is_connected "$n" || [[ " $there " != *" node-$n "* ]] || return 1; done
  [ "$(wc -w <<<"$there")" = "$(nodes | wc -l)" ]
}

# wait_whole [WORDS [SINCE]]
wait_whole() {
  local start=${2:-$SECONDS}
  await 900 try "waiting for the cluster to settle" whole ||
    { show_cluster; die "the cluster did not become whole (consoles: $state/node-*/console.log)"; }
  say "whole${1:-} after $((SECONDS - start)) s"
}

show_cluster() {
  on_any server members || { echo "no machine answers with a leader"; return 1; }
  echo "leader: node-$(leader_node)"
  [ ! -e "$state/cluster.job" ] || echo "job hello runs on: $(running_on hello)"
}

forwarder_alive() { alive forwarder forwarder.py; }
# start_forwarder COUNT
start_forwarder() {
  local n words=(--ca "$state/ca.pem")
  for n in $(seq "$1"); do words+=("$(node_port "$n"):$(tls_port "$n")"); done

  end forwarder forwarder.py
  launch_server forwarder "$(node_port "$1")" tools/demo/forwarder.py "${words[@]}"
}

# The token is drawn here, so that a lost answer loses nothing. Only the user who has called tools/run can read it.
draw_token() {
  [ -s "$state/admin.token" ] || (umask 077; cat /proc/sys/kernel/random/uuid >"$state/admin.token")
  chown "${SUDO_UID:-$UID}" "$state/admin.token"
}

sign_in_link() { steppe ui -authenticate -show-url </dev/null | grep -o 'http://.*'; }

# save FILE COMMAND...: the file gets the command's whole output, or stays as it is.
save() { (umask 077; "${@:2}" >"$1.new") && mv "$1.new" "$1"; }

# Nothing can verify this one answer. It comes from our own QEMU on loopback, and the request has no token.
root_certificate() { "$tree/portable/steppe" cluster ca show -address "https://127.0.0.1:$(tls_port 1)" -tls-skip-verify; }

# The name lets a blank machine replace the member that had it.
new_join_token() { on_any cluster token create -role server -name "node-$1" -ttl never | grep -om 1 'steppe1-[^ "]*'; }

# choose_cluster COUNT: a cluster can grow, but fewer of its machines may have no quorum. So it is set aside, until its
# number is asked for again.
choose_cluster() {
  local have
  have=$(nodes | wc -l)
  if [ "$have" -gt "$1" ] || { [ "$have" != 0 ] && [ "$have" != "$1" ] && [ -d "$state/aside-$1" ]; }; then
    say "the cluster of $have is set aside: tools/run --nodes $have brings it back"
    mkdir -p "$state/aside-$have"
    find "$state" -maxdepth 1 \( -name 'node-[1-9]' -o -name ca.pem \) -exec mv -t "$state/aside-$have" {} +
  fi
  [ ! -d "$state/aside-$1" ] || { mv "$state/aside-$1"/* "$state" && rmdir "$state/aside-$1"; } ||
    die "the cluster in $state/aside-$1 could not be brought back"

  # Another build of the image has the same version, so it cannot be rolled out.
  if [ -e "$(node_dir 1)/machine.image" ] && ! has_current_image 1; then
    say "the image has changed: a new machine takes the place of each, without the earlier jobs"
    rm -rf "$state"/node-[1-9]
  fi
  [ -n "$(nodes)" ] || rm -f "$state"/{ca.pem,voters}
}

has_disk() { [ -e "$(node_dir "$1")/machine.image" ]; }
reconnect() {
  power_on "$1"
  [ ! -e "$(node_dir "$1")/cut" ] || { set_plug "$1" in && rm "$(node_dir "$1")/cut"; }
}
give_up() { tail -n 15 "$state"/node-*/console.log; die "$1"; }

# start_cluster COUNT: also goes on from an attempt that was interrupted.
start_cluster() {
  local n how="with KVM"
  rm -f "$state/cluster.job"
  any_node_alive || choose_cluster "$1"
  choose_accelerator
  [ "$accelerator" = kvm ] || how="emulated, without KVM"
  say "machines: $1, $how (consoles: $state/node-*/console.log)"

  has_disk 1 || make_node_disk 1
  for n in $(nodes); do ! has_disk "$n" || reconnect "$n"; done
  [ -s "$state/ca.pem" ] || await 900 try "node-1 boots and creates the cluster" save "$state/ca.pem" root_certificate ||
    give_up "node-1 did not create a cluster"
  start_forwarder "$1"

  for n in $(seq "$1"); do
    has_disk "$n" && continue
    mkdir -p "$(node_dir "$n")"
    await 900 try "waiting for a leader" save "$(node_dir "$n")/join.token" new_join_token "$n" ||
      give_up "the cluster gave no join token"
    make_node_disk "$n"
    power_on "$n"
  done
  await 900 try "the machines boot and join" all_are_up || give_up "the machines did not form a cluster"
}

# After a restart, the servers still list a node as ready that has not come back yet.
all_are_up() {
  local n
  for n in $(nodes); do grep -aq '^steppe: ready' "$(node_dir "$n")/console.log" || return 1; done
  whole && save "$state/voters" voters || return 1

  # A second server votes only when there is a third.
  [ "$(nodes | wc -l)" -lt 3 ] || [ "$(wc -l <"$state/voters")" -ge 3 ]
}

# A machine gives its tasks 100 s to stop. One that does not take the order, or does not finish, has its power cut.
end_cluster() {
  local n orders=()
  any_node_alive || return 0
  say "the machines power off, their tasks first (2 minutes at most)"
  for n in $(nodes); do
    node_alive "$n" || continue
    on_node "$n" machine poweroff -reason "tools/run --stop" >"$(node_dir "$n")/poweroff.log" 2>&1 &
    orders[n]=$!
  done

  for n in "${!orders[@]}"; do
    wait "${orders[n]}" && gone "$(cat "$(node_dir "$n")/machine.pid")" 120 || say "node-$n does not: its power is cut"
    power_off "$n"
  done
}
