# What tools/run can do to its machines: cut their power or their link, erase their disks, and roll out an image.
# shellcheck disable=SC2154 # tools/demo/processes.sh sets the variables

need_machines() {
  [ -n "$(nodes)" ] || die "there are no machines yet: tools/run starts them"
  (flock -n 9) 9>"$state/lock" || die "tools/run is still starting the machines"
}
need_known_node() {
  local name=${1#node-}
  need_machines
  [ -n "$1" ] || die "which machine? For example: node-$(nodes | head -n 1)"
  [ -d "$(node_dir "$name")" ] || die "there is no machine \"$1\": there are $(nodes | sed 's/^/node-/' | paste -sd' ')"
}
need_node() {
  need_known_node "$1"
  node_alive "${1#node-}" || die "node-${1#node-} does not run: tools/run --heal starts it"
}
if_leader() { [ "$1" != "$(leader_node)" ] || echo ', the leader'; }

# has_quorum_without N: by the file $state/voters.
has_quorum_without() {
  local other left=0
  while read -r _ other; do
    [ "$other" != "$1" ] && is_connected "$other" && left=$((left + 1))
  done <"$state/voters"
  [ $((2 * left)) -gt "$(wc -l <"$state/voters")" ]
}

# Prints the name of the node that has the guestbook's data.
guestbook_home() { api /v1/job/guestbook/homes | sdk jq -r '.Homes[0].Copies[0].NodeName // empty'; }

# The user's `steppe` and the printed links must lead to a machine that works.
use_connected_node() {
  local n
  n=$(connected_nodes | head -n 1)
  write_command "$(node_port "${n:-1}")"
  [ "${n:-1}" = 1 ] || say "the web UI is at http://127.0.0.1:$(node_port "$n")/ui/ now, and the guestbook at $(guestbook_url)"
}

# after_loss N
after_loss() {
  use_connected_node
  has_quorum_without "$1" || die "without node-$1 the servers have no majority. Tasks run on; tools/run --heal ends that"
  wait_whole " again"
  show_cluster
  [ "$(guestbook_home 2>/dev/null)" != "node-$1" ] ||
    say "the guestbook waits for its data on node-$1. This starts it on its standby copy: steppe job home failover guestbook"
}

kill_node() {
  need_node "$1"
  local n=${1#node-}
  save "$state/voters" voters 2>/dev/null
  say "node-$n loses its power$(if_leader "$n")"
  power_off "$n"
  after_loss "$n"
}

cut_node() {
  need_node "$1"
  local n=${1#node-}
  save "$state/voters" voters 2>/dev/null
  say "node-$n is cut off from the others$(if_leader "$n")"
  set_plug "$n" out || die "the plug of node-$n could not be pulled"
  touch "$(node_dir "$n")/cut"
  after_loss "$n"
}

heal_nodes() {
  local n
  need_machines
  for n in $(nodes); do has_disk "$n" && [ -s "$state/ca.pem" ] || die "the machines are not set up yet: tools/run does that"; done
  agent_alive && die "an agent of this checkout runs on this host: tools/run --stop ends it"

  echo "$port" >"$state/agent.port"
  forwarder_alive || start_forwarder "$(nodes | wc -l)"
  start_files
  start_registry
  for n in $(nodes); do
    is_connected "$n" && continue
    if node_alive "$n"; then say "node-$n is with the others again"; else say "node-$n gets its power back"; fi
    reconnect "$n"
  done

  use_connected_node
  await 900 try "the machines return" all_are_up || give_up "the machines did not return"
  wait_whole " again" 0
  show_cluster
}

stored() {
  api '/v1/jobs?namespace=*' | sdk jq -r '.[] | "job \(.Namespace)/\(.ID)"' &&
    api '/v1/vars?namespace=*' | sdk jq -r '.[] | "variable \(.Namespace)/\(.Path)"'
}

note_before_replacing() {
  save "$state/voters" voters && save "$state/stored" stored && save "$state/home" guestbook_home
}

# replaced N: as many servers vote as before, and the machine's old self is none of them.
replaced() {
  local old now
  old=$(awk -v n="$1" '$2 == n { print $1 }' "$state/voters")
  try "node-$1 boots" grep -aq '^steppe: ready' "$(node_dir "$1")/console.log" || return 1
  now=$(voters) && [ "$(wc -l <<<"$now")" -ge "$(wc -l <"$state/voters")" ] && [[ -z $old || $now != *"$old"* ]] ||
    { echo "waiting for the new server's vote"; return 1; }
  try "waiting for all nodes and the job's instances" whole && try "waiting for a leader" save "$state/stored.now" stored
}

# purge_former_nodes N: the servers keep a replaced node that held data, since they cannot know that its disk is gone.
purge_former_nodes() {
  local id nodes
  nodes=$(api /v1/nodes) || return 1
  for id in $(sdk jq -r --arg name "node-$1" 'map(select(.Name == $name)) | sort_by(.CreateIndex)[:-1][].ID' <<<"$nodes"); do
    on_any operator api -X PUT "/v1/node/$id/purge" || return 1
  done
}

# has_failed_over N
has_failed_over() {
  local home
  home=$(guestbook_home) && { [ "$home" != "node-$1" ] || on_any job home failover -yes guestbook; }
}

# A blank disk would lose the guestbook's data, so the job moves to a fresh standby copy first.
retire_node() {
  local has_data=
  [ "$(cat "$state/home")" != "node-$1" ] || ! is_wanted guestbook || has_data=1
  [ -z "$has_data" ] || say "the guestbook's data goes to another machine first"
  if [ -n "$has_data" ] && is_connected "$1"; then
    await 300 try "copying the guestbook's data" steppe job home copy guestbook ||
      die "node-$1 has the guestbook's data, which could not be copied: its disk is not erased"
  fi

  power_off "$1"
  use_connected_node >/dev/null
  [ -z "$has_data" ] || await 300 try "the guestbook fails over to its standby copy" has_failed_over "$1" ||
    die "node-$1 has the guestbook's only data: its disk is not erased, and tools/run --heal starts it"
}

replace_node() {
  need_known_node "$1"
  local n=${1#node-} lost start=$SECONDS
  has_current_image "$n" || die "the image that node-$n began with is gone: tools/run --stop, then tools/run"
  any_node_alive || die "no machine runs: tools/run starts them"
  await 120 try "waiting for a leader" note_before_replacing ||
    die "the cluster has no leader, so no disk is erased: tools/run --heal brings the machines back"
  has_quorum_without "$n" ||
    die "without node-$n the servers have no majority: its disk is not erased. Three servers must run (tools/run --heal)"

  say "node-$n gets a blank disk$(if_leader "$n")"
  retire_node "$n"
  await 300 try "waiting for a leader" save "$(node_dir "$n")/join.token" new_join_token "$n" ||
    die "the cluster gave no join token, so no disk is erased: tools/run --heal starts node-$n"
  make_node_disk "$n"
  power_on "$n"
  await 900 replaced "$n" || give_up "node-$n did not come back"
  await 120 try "waiting for a leader" purge_former_nodes "$n" || die "the old record of node-$n could not be purged"
  use_connected_node

  lost=$(grep -vxFf "$state/stored.now" "$state/stored") && die "gone since node-$n was replaced: $lost"
  say "node-$n is replaced after $((SECONDS - start)) s; still there: $(grep -c '^job ' "$state/stored") job(s)," \
    "$(grep -c '^variable ' "$state/stored") variable(s)"
  show_cluster
}

next_version() {
  local last
  last=$({ api /v1/images && api /v1/machines; } | sdk jq -r '.[] | .Report.Version // .Version // empty' | sort -V | tail -n 1)
  [[ ${last##*.} =~ ^[0-9]+$ ]] ||
    die "the machines have not said yet which image they run, or its version does not end in a number: \"$last\""
  echo "${last%.*}.$((10#${last##*.} + 1))"
}

# roll_out [FLAG-OF-ROLLOUT-START...]: this checkout's programs, as the next version of the image.
roll_out() {
  local version image flag planned=() start=$SECONDS
  [ "$tree" != "$site_tree" ] || die "machines from a site take only images that its publisher has signed: see docs/channels.md"
  need_machines
  speaker >/dev/null || die "no machine answers with a leader: tools/run starts them"
  version=$(next_version) || exit
  image=$state/next/steppe-$version-amd64.efi

  build steppe-init steppe-node steppe-image
  say "image $version"
  build_image "$state/next" -var "version=$version"

  say "steppe image publish $image"
  steppe image publish "$image" || die "the image was not taken"
  say "steppe rollout plan $version"
  for flag; do [ "$flag" = -detach ] || planned+=("$flag"); done
  steppe rollout plan "${planned[@]}" "$version" || exit
  say "steppe rollout start $version (up to 7 minutes an emulated machine)"
  steppe rollout start -soak 15s "$@" "$version" || exit
  [ ${#planned[@]} = $# ] || return 0
  say "all machines run $version, $((SECONDS - start)) s after this command began"
  show_application
}
