# Sourced by tools/run: a cluster of machines that start from one image, on a network of their own between QEMU processes
# (frames over multicast on loopback), and what may happen to them. Each has its things in $state/node-N; its API is at
# $port + N - 1.
# shellcheck disable=SC2154 # variables are shared with the script that sources this
lan=10.77.0  # the machines' network: machine N is .N

# A cluster with ACLs has its management token here.
take_token() { [ ! -s "$state/token" ] || { NOMAD_TOKEN=$(cat "$state/token"); export NOMAD_TOKEN; }; }
take_token

node_dir() { printf '%s/node-%s' "$state" "$1"; }
node_port() { printf '%s' $((port + $1 - 1)); }
web_port() { printf '%s' $((port + 11 + $1)); }
nodes() { local dir; for dir in "$state"/node-[0-9]*; do [ -d "$dir" ] && printf '%s\n' "${dir##*-}"; done | sort -n; }
node_alive() { alive "node-$1/machine" qemu-system; }
any_node_alive() { local n; for n in $(nodes); do node_alive "$n" && return 0; done; return 1; }
on_node() { local n=$1; shift; sdk env STEPPE_ADDR="http://127.0.0.1:$(node_port "$n")" timeout 20 "/src/$tree/bin/steppe" "$@"; }
# The first machine that answers; its API speaks for all.
speaker() { local n; for n in $(nodes); do node_alive "$n" && sdk curl -s -m 5 "http://127.0.0.1:$(node_port "$n")/v1/status/leader" | grep -q "$lan" && { printf '%s' "$n"; return 0; }; done; return 1; }
api() { local n; n=$(speaker) && sdk curl -s -m 10 -H @- <<<"X-Nomad-Token: ${NOMAD_TOKEN:-}" "${@:2}" "http://127.0.0.1:$(node_port "$n")$1"; }
leader_node() { api /v1/status/leader | sed -n "s/^\"$lan\.\([0-9]*\):.*/\1/p"; }
running_on() { api "/v1/job/$1/allocations" | sdk jq -r '[.[] | select(.ClientStatus == "running" and .DesiredStatus == "run") | .NodeName] | sort | join(" ")'; }

# $1: the machine, $2: how many there are
write_node_config() {
  local n=$1 count=$2 i join=
  for i in $(seq "$count"); do join+="${join:+, }\"$lan.$i\""; done
  cat >"$(node_dir "$n")/machine.hcl" <<HCL
version = 1
identity {
  hostname = "node-$n"
}
network {
  link "outside" {
    mac  = "52:54:00:77:01:0$n"
    dhcp = true
  }
  link "cluster" {
    mac       = "52:54:00:77:00:0$n"
    addresses = ["$lan.$n/24"]
  }
}
join {
  servers = [$join]
  key     = "$(cat "$state/cluster.key")"
}
agent {
  bind_addr = "0.0.0.0"
  acl {
    enabled = $([ -s "$state/token" ] && echo true || echo false)
  }
  advertise {
    http = "$lan.$n"
    rpc  = "$lan.$n"
    serf = "$lan.$n"
  }
  client {
    # The default route's interface has the same address on every machine.
    network_interface = "{{ GetAllInterfaces | include \"network\" \"$lan.0/24\" | limit 1 | attr \"name\" }}"
  }
  plugin "docker" {
    config {
      registry "10.0.2.2:$(registry_port)" {
        plain_http = true
      }
    }
  }
}
HCL
}

# The disk and the firmware's variables stay while the image does, as those of a single machine.
make_node_disk() {
  local dir=$1 digest; digest=$(sed -n 's/^  sha256 //p' "$state/image/log")
  [ "$digest" = "$(cat "$dir/machine.image" 2>/dev/null)" ] && return 0
  rm -f "$dir/machine.image"
  cp --sparse=always "$state"/image/*.raw "$dir/machine.raw" && truncate -s 4G "$dir/machine.raw" &&
    sdk cp /usr/share/OVMF/OVMF_VARS_4M.fd "${dir#"$repo/"}/firmware.vars" && printf '%s\n' "$digest" >"$dir/machine.image" || die "the disk of ${dir##*/} could not be made"
}

power_on() {
  local n=$1 dir below; dir=$(node_dir "$n"); below=/src/${dir#"$repo/"}
  node_alive "$n" && return 0
  : >"$dir/console.log"
  setsid tools/sdk/sdk run qemu-system-x86_64 -name "steppe-node-$n" -machine q35 -accel tcg -cpu max,erms=off,fsrm=off -smp 1 -m 1536 -nodefaults -display none \
    -serial "file:$below/console.log" -fw_cfg "name=opt/steppe/config,file=$below/machine.hcl" -qmp "unix:$below/qmp,server=on,wait=off" \
    -drive if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.fd -drive "if=pflash,format=raw,file=$below/firmware.vars" \
    -drive "if=virtio,format=raw,file=$below/machine.raw" -device virtio-rng-pci -device i6300esb \
    -netdev "user,id=outside,hostfwd=tcp:127.0.0.1:$(node_port "$n")-:4646,hostfwd=tcp:127.0.0.1:$(web_port "$n")-:8080" \
    -device "virtio-net-pci,netdev=outside,mac=52:54:00:77:01:0$n,romfile=" \
    -netdev "socket,id=lan,mcast=230.0.0.77:$((port + 20)),localaddr=127.0.0.1" -device "virtio-net-pci,id=lan0,netdev=lan,mac=52:54:00:77:00:0$n,romfile=" \
    >"$dir/machine.log" 2>&1 </dev/null 9>&- &
  echo $! >"$dir/machine.pid"
}

# A machine's plug to the others, in or out: set_link of QEMU's monitor.
set_plug() {
  sdk python3 - "/src/$(node_dir "$1" | sed "s,^$repo/,,")/qmp" "$2" <<'PY'
import json, socket, sys
with socket.socket(socket.AF_UNIX) as monitor:
    monitor.settimeout(10)
    monitor.connect(sys.argv[1])
    lines = monitor.makefile("rw")
    lines.readline()
    for command in ({"execute": "qmp_capabilities"}, {"execute": "set_link", "arguments": {"name": "lan0", "up": sys.argv[2] == "in"}}):
        lines.write(json.dumps(command) + "\n")
        lines.flush()
        while "return" not in (answer := json.loads(lines.readline())):
            if "error" in answer:
                sys.exit(answer["error"]["desc"])
PY
}

# There is a leader, all machines that can be reached are ready for jobs, no other is, and the job has all its instances on them.
whole() {
  local up=0 n members='' there; for n in $(nodes); do node_alive "$n" && [ ! -e "$(node_dir "$n")/cut" ] && up=$((up + 1)); done
  members=$(api /v1/nodes | sdk jq -r '[.[] | select(.Status == "ready")] | length' 2>/dev/null)
  [ -n "$(leader_node)" ] && [ "${members:-0}" = "$up" ] || return 1
  [ -e "$state/cluster.job" ] || return 0
  there=$(running_on hello)
  for n in $(nodes); do if ! node_alive "$n" || [ -e "$(node_dir "$n")/cut" ]; then [[ " $there " != *" node-$n "* ]] || return 1; fi; done
  [ "$(wc -w <<<"$there")" = "$(nodes | wc -l)" ]
}
wait_whole() {
  local start; start=$(date +%s)
  for _ in $(seq 600); do whole && { say "whole${1:-} after $(($(date +%s) - start)) s"; return 0; }; sleep 0.5; done
  show_cluster; die "the cluster did not become whole (consoles: $state/node-*/console.log)"
}

show_cluster() {
  local n; n=$(speaker) || { printf 'no machine answers with a leader\n'; return 1; }
  on_node "$n" server members
  printf 'leader: node-%s\n' "$(leader_node)"
  [ ! -e "$state/cluster.job" ] || printf 'job hello runs on: %s\n' "$(running_on hello)"
}

# The token is drawn before the cluster is asked to take it: an answer that is lost loses nothing.
ask_for_acls() {
  [ -s "$state/token" ] && return 0
  any_node_alive && die "the machines run without ACLs: tools/run --stop ends them, and they start with ACLs then"
  (umask 077; cat /proc/sys/kernel/random/uuid >"$state/token"); take_token
}
bootstrapped() {
  local n; [ -s "$state/token" ] || return 0
  api /v1/acl/token/self | grep -q '"management"' && return 0
  n=$(speaker) && NOMAD_TOKEN='' on_node "$n" acl bootstrap "${state#"$repo/"}/token" >/dev/null 2>"$state/bootstrap.log"
}

formed() { bootstrapped && whole || { echo "waiting for the machines to boot and form a cluster"; return 1; }; }

start_cluster() {
  local count=$1 n dir
  rm -f "$state/cluster.job"  # it is run anew below
  build_image
  [ -s "$state/cluster.key" ] || sdk openssl rand -base64 32 >"$state/cluster.key"
  say "$count machines (consoles: $state/node-*/console.log)"
  for n in $(seq "$count"); do
    dir=$(node_dir "$n"); mkdir -p "$dir"
    make_node_disk "$dir"; write_node_config "$n" "$count"; rm -f "$dir/cut"
    power_on "$n"
  done
  echo "$port" >"$state/agent.port"
  await 900 formed || { tail -n 15 "$state"/node-*/console.log; die "the machines did not form a cluster"; }
}

end_cluster() {
  local n; any_node_alive || return 0
  say "the machines power off, their tasks first (2 minutes at most)"
  for n in $(nodes); do node_alive "$n" && on_node "$n" machine poweroff -reason "tools/run --stop" >"$(node_dir "$n")/poweroff.log" 2>&1 & done; wait
  for n in $(nodes); do
    node_alive "$n" || continue
    gone "$(cat "$(node_dir "$n")/machine.pid")" 120 || say "node-$n does not: its power is cut"
    end "node-$n/machine" qemu-system KILL
  done
}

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
kill_node() {
  need_node "$1"; local n=${1#node-}
  say "node-$n loses its power$([ "$n" = "$(leader_node)" ] && echo ', the leader')"
  end "node-$n/machine" qemu-system KILL
  wait_whole " again"; show_cluster
}
cut_node() {
  need_node "$1"; local n=${1#node-}
  set_plug "$n" out || die "the plug of node-$n could not be pulled"
  touch "$(node_dir "$n")/cut"
  say "node-$n is cut off from the others$([ "$n" = "$(leader_node)" ] && echo ', the leader')"
  wait_whole " again"; show_cluster
}
heal_nodes() {
  local n
  need_machines
  for n in $(nodes); do
    if ! node_alive "$n"; then say "node-$n gets its power back"; rm -f "$(node_dir "$n")/cut"; power_on "$n"
    elif [ -e "$(node_dir "$n")/cut" ]; then set_plug "$n" in && rm "$(node_dir "$n")/cut" && say "node-$n is with the others again"; fi
  done
  wait_whole " again"; show_cluster
}

# Lines "ID MACHINE".
voters() { api /v1/operator/raft/configuration | sdk jq -er '.Servers[] | select(.Voter) | "\(.ID) \(.Address | split(":")[0] | split(".")[3])"' 2>/dev/null; }
stored() {
  api '/v1/jobs?namespace=*' | sdk jq -r '.[] | "job \(.Namespace)/\(.ID)"' &&
    api '/v1/vars?namespace=*' | sdk jq -r '.[] | "variable \(.Namespace)/\(.Path)"'
}
note_before_replacing() { { voters >"$state/voters" && stored >"$state/stored"; } 2>/dev/null || { echo "waiting for a leader"; return 1; }; }
# $1: the machine. As many servers vote as before, and its old self is none of them.
replaced() {
  local old now; old=$(awk -v n="$1" '$2 == n { print $1 }' "$state/voters")
  grep -aq '^steppe: ready' "$(node_dir "$1")/console.log" || { echo "node-$1 boots"; return 1; }
  now=$(voters) && [ "$(wc -l <<<"$now")" -ge "$(wc -l <"$state/voters")" ] && [[ -z $old || $now != *"$old"* ]] ||
    { echo "waiting for the new server's vote"; return 1; }
  whole || { echo "waiting for all nodes and the job's instances"; return 1; }
  stored >"$state/stored.now"
}
# These machines do not enroll, so the servers cannot know that the former node is gone for good. A rollout would wait for it.
purge_former_nodes() {
  local id nodes
  nodes=$(api /v1/nodes -f) || return 1
  for id in $(sdk jq -r --arg name "node-$1" 'map(select(.Name == $name)) | sort_by(.CreateIndex)[:-1][].ID' <<<"$nodes"); do
    api "/v1/node/$id/purge" -f -X PUT >/dev/null || return 1
  done
}
replace_node() {
  need_known_node "$1"
  local n=${1#node-} dir other left=0 lost start=$SECONDS; dir=$(node_dir "$n")
  [ "$(cat "$dir/machine.image" 2>/dev/null)" = "$(sed -n 's/^  sha256 //p' "$state/image/log" 2>/dev/null)" ] || die "the image that node-$n began with is gone: tools/run --stop, then tools/run"
  any_node_alive || die "no machine runs: tools/run starts them"
  await 120 note_before_replacing || die "the cluster has no leader, so no disk is erased: tools/run --heal brings the machines back"
  while read -r _ other; do
    [ "$other" != "$n" ] && node_alive "$other" && [ ! -e "$(node_dir "$other")/cut" ] && left=$((left + 1))
  done <"$state/voters"
  [ $((2 * left)) -gt "$(wc -l <"$state/voters")" ] ||
    die "without node-$n, $left of $(wc -l <"$state/voters") servers are left, which is no majority: its disk is not erased. Three servers must run (tools/run --heal)"
  say "node-$n gets a blank disk$([ "$n" = "$(leader_node)" ] && echo ', the leader')"
  end "node-$n/machine" qemu-system KILL
  rm -f "$dir/machine.image" "$dir/cut"; make_node_disk "$dir"; power_on "$n"
  await 900 replaced "$n" || { show_cluster; die "node-$n did not come back (console: $dir/console.log)"; }
  await 120 purge_former_nodes "$n" || die "the old record of node-$n could not be purged"
  lost=$(grep -vxFf "$state/stored.now" "$state/stored") && die "gone since node-$n was replaced: $lost"
  say "node-$n is replaced after $((SECONDS - start)) s; still there: $(grep -c '^job ' "$state/stored") job(s), $(grep -c '^variable ' "$state/stored") variable(s)"
  show_cluster
}

# The image of this checkout's programs with the next version, signed by its key, on all machines. Words go to `rollout start`.
roll_out() {
  local n last version out start first_port=$port
  need_machines
  n=$(speaker) || die "no machine answers with a leader: tools/run starts them"
  last=$({ api /v1/images | sdk jq -r '.[].Version'; api /v1/machines | sdk jq -r '.[].Report.Version'; } | sort -V | tail -n 1)
  case ${last##*.} in '' | *[!0-9]*) die "the machines have not said yet which image they run, or its version does not end in a number: \"$last\"" ;; esac
  version=${last%.*}.$((10#${last##*.} + 1)) out=${state#"$repo/"}/next start=$(date +%s)
  build steppe-init steppe-node steppe-image
  say "image $version"
  rm -rf "$out"; mkdir "$out"
  sdk "$tree/bin/steppe-image" build image/steppe.hcl -var "bin=/src/$tree/bin" -var "version=$version" -sign "$key" -o "$out" >"$out/log" 2>&1 ||
    { tail -n 30 "$out/log"; die "the image could not be built"; }
  port=$(node_port "$n")
  say "steppe image publish $out/steppe-$version-amd64.efi"
  steppe image publish "$out/steppe-$version-amd64.efi" || die "the image was not taken"
  say "steppe rollout plan $version"
  steppe rollout plan "$@" "$version" || exit
  say "steppe rollout start $version (up to 7 minutes an emulated machine)"
  steppe rollout start -soak 15s "$@" "$version" || exit
  say "all machines run $version, $(($(date +%s) - start)) s after this command began"

  port=$first_port
  if api /v1/job/web | sdk jq -e '.Stop == false' >/dev/null 2>&1; then show_containers; fi
}
