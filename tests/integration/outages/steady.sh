#!/usr/bin/env bash
# A proxy, an app and a database under a probe: no disturbance fails a request, restarts a task or changes a template.
#
#   steady.sh          the short table
#   steady.sh --all    every row
#   steady.sh ROW...   these rows
. "$(dirname "$0")/../lib/steady.sh"

short_table=(leader_lost all_killed client_restart_without_servers)
long_table=(node_changes clients_in_turn dns_killed keys_rotated servers_in_turn all_terminated servers_away link_cut
  snapshot_restored tasks_killed_without_servers clock_stepped)

# restart SIGNAL NAME...: requests go on while they are down.
restart() { end "$@"; await_probes 5; start_agents "${@:2}"; }
tolerance() { api operator/autopilot/health | jq .FailureTolerance; }
await_servers() { until_text "three servers vote" '^1$' tolerance || exit; }

row_node_changes() {
  for name in "${clients[@]}"; do expect "a volume is created on $name" create_volume "more-$name" "$name"; done
  undisturbed "metadata and volumes change"
}

row_clients_in_turn() {
  for signal in TERM KILL; do
    for name in "${clients[@]}"; do
      restart $signal "$name"
      undisturbed "SIG$signal to $name"
    done
  done
}

row_servers_in_turn() {
  for signal in TERM KILL; do
    for name in "${servers[@]}"; do
      await_servers
      restart $signal "$name"
      undisturbed "SIG$signal to $name"
    done
  done
}

row_leader_lost() {
  await_servers
  lost=$(leader)
  end KILL "$lost"
  undisturbed "the leader is lost"
  start_agents "$lost"
}

row_all_killed() { restart KILL "${!address[@]}"; undisturbed "SIGKILL to all at once"; }
row_all_terminated() { restart TERM "${!address[@]}"; undisturbed "SIGTERM to all at once"; }

row_servers_away() {
  end KILL "${servers[@]}"
  sleep 45  # longer than a heartbeat and a cached token last
  start_agents "${servers[@]}"
  undisturbed "all servers are away"
}

row_client_restart_without_servers() {
  end KILL "${servers[@]}"
  restart KILL "${clients[@]}"
  await_probes 60
  expect_text "a restarted client resolves services" "^${address[c1]}\$" resolved_on_c2 db
  start_agents "${servers[@]}"
  undisturbed "the clients restart while the servers are away" 50
}

# A query that a process has read when it is killed is lost, and the C library repeats it.
dns_count() { pgrep -x steppe-dns | xargs -r ps -o stat= -p | grep -vc Z; }
row_dns_killed() {
  until_text "each node has one DNS process" '^2$' dns_count
  pgrep -x steppe-dns | xargs kill -KILL
  undisturbed "the DNS processes are killed"
}

# For each sidecar, how many roots it trusts.
trusted_roots() {
  local name
  for name in "${clients[@]}"; do on "$name" sh -c "cat $name/data/alloc/*/connect-proxy-*/secrets/identity.json"; done |
    jq '[.Authority | scan("BEGIN")] | length' | xargs
}
row_keys_rotated() {
  expect "the root key is rotated" steppe operator root keyring rotate -full -now
  undisturbed "the root key is rotated"

  end KILL c2
  for _ in 1 2; do until_text "Connect's authority is rotated" 'is rotated' steppe connect ca rotate; done
  until_text "only one side knows the new roots" '^3 1$' trusted_roots
  await_probes 10
  start_agents c2
  until_text "both sides know them" '^3 3$' trusted_roots
  expect "the former roots are retired" steppe connect ca retire
  until_text "neither side trusts those" '^1 1$' trusted_roots
  undisturbed "Connect's authority is rotated"
}

row_link_cut() {
  on c2 nft -f - <<'RULES'
table ip cut {
  chain in { type filter hook input priority 0; ip saddr 10.96.0.1-10.96.0.3 drop; }
  chain out { type filter hook output priority 0; ip daddr 10.96.0.1-10.96.0.3 drop; }
}
RULES
  STEPPE_TEST_TRIES=2000 until_text "the node is cut off" '^disconnected$' node_field c2 Status
  await_probes 20
  on c2 nft delete table ip cut
  until_text "the node is back" '^ready$' node_field c2 Status
  undisturbed "a cut link returns" 100
}

row_snapshot_restored() {
  expect "a snapshot is saved" steppe operator snapshot save "$work/snapshot"
  await_nodes "after the snapshot"
  expect "it is restored" steppe operator snapshot restore "$work/snapshot"
  undisturbed "a snapshot is restored" 150
}

# This row kills tasks, so requests fail until they are back.
row_tasks_killed_without_servers() {
  end KILL "${servers[@]}"
  restart KILL c2
  app=$(for one in $(pgrep -x httpd); do
    [ "/proc/$one/root/local/cgi-bin/page" -ef "$(echo "$work"/c2/data/alloc/*/t/local/cgi-bin/page)" ] && echo "$one"
  done | head -n 1)
  expect "the app and its sidecar are killed" kill -KILL "$app" "$(pgrep --ns "$app" --nslist net -x steppe-proxy)"
  until_text "requests fail" . cat "$work/failed"
  until_text "both restart from what their node has kept" "^$right_page\$" page

  start_agents "${servers[@]}"
  await_nodes "the servers are back"
  settle "the stack answers"
}

# Last, since a process that starts later has the host's time.
step_clocks() {
  # shellcheck disable=SC2046 # a list of numbers
  expect "the clocks are $1 hours ahead" python3 /src/tests/integration/programs/step_clock.py $(($1 * 3600)) \
    $(pgrep -x steppe-proxy) $(agents_on "${!address[@]}")
}
row_clock_stepped() {
  [ "$(uname -m)" = x86_64 ] || { echo "SKIPPED clocks are stepped on x86-64 only"; return; }
  step_clocks 30
  sleep 25  # certificates are due, and are renewed
  undisturbed "the clock is stepped"

  step_clocks 130
  stepped=$SECONDS
  until_text "after a step past the certificates' expiry, calls work again" "^$right_page\$" page
  expect "within a minute" test $((SECONDS - stepped)) -lt 60
  expect "and no task has restarted" tasks_as_before
}

case ${1:-} in
  '') table=("${short_table[@]}") ;;
  --all) table=("${short_table[@]}" "${long_table[@]}") ;;
  *) table=("$@") ;;
esac

form_plain_cluster "${clients[@]}" "${servers[@]}"
start_stack
for row in "${table[@]}"; do
  if declare -F "row_$row" >/dev/null; then "row_$row"; else bad "there is no row $row"; fi
done
echo "$(wc -l <"$work/probes") requests"
check_forwarding
stop_stack
until_text "no DNS process outlives a node without tasks" '^0$' dns_count
end_test
