# A secure cluster, made by `cluster init` and `cluster join`, whose hosts can lose power, link and address.
#
# The script runs again with its own network, mounts and processes: no route leads out, and nothing outlives it. It is
# 10.96.0.254 on the hosts' bridge, where a registry mirrors Docker Hub with the stand-ins that $images names.
# Server sN starts as 10.96.0.N and client cN as 10.96.0.1N. Servers run jobs too.
#
# Each host has its own namespaces and an ext4 disk, which holds /var/lib/steppe and /srv. A power cut loses what was
# not synced. $work is visible on all hosts and never loses anything; $work/HOST/config is the agent's configuration.
# With disk_type=xfs the disk has XFS. After use_cgroups, hosts have a cgroup v2 tree, by which tasks can be paused.
# With disk_type=folder, /var/lib is $work/HOST/lib, and power cannot be cut. With images=none there is no registry.
# site_plain.sh and site_packaged.sh form clusters of these hosts in other ways.
# shellcheck disable=SC2154 # lib/agent.sh sets work and bin
if [ $$ != 1 ]; then
  [ "$(id -u)" = 0 ] || { printf 'SKIPPED %s: hosts in namespaces need root\n' "${0##*/}"; exit 0; }
  [ "${disk_type:-}" = folder ] || losetup -f >/dev/null ||
    { printf 'SKIPPED %s: the disks of hosts need loop devices\n' "${0##*/}"; exit 0; }
  if [ "${disk_type:-ext4}" = xfs ]; then
    PYTHONDONTWRITEBYTECODE=1 /src/tools/stand_ins/debian.py /tmp/xfsprogs xfsprogs || exit 1
  fi
  # shellcheck disable=SC2086 # it is a list of words
  [ "${images:-}" = none ] || STAND_INS=$(PYTHONDONTWRITEBYTECODE=1 /src/tools/stand_ins/images.py ${images:-busybox}) || exit 1
  STAND_INS=${STAND_INS:-} exec unshare --net --mount --pid --fork --kill-child --mount-proc "$0" "$@"
fi
mount -t tmpfs tmpfs /dev/shm # Slots go by process id, and a private network needs none.
. /src/tests/integration/lib/agent.sh
unset STEPPE_ADDR XDG_CONFIG_HOME
export HOME=$work
chmod 755 "$work"
cd "$work" || exit 1
declare -A host_init=() address=() program=()
gateway=10.96.0.254

ip link set lo up
ip link add lan address 02:00:00:00:00:fe up type bridge
ip addr add $gateway/24 dev lan
echo "nameserver $gateway" >resolv.conf
mount --bind resolv.conf /etc/resolv.conf
if [ "${images:-}" != none ]; then
  printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: %s}}\nhttp: {addr: "%s:5000"}\n' "$STAND_INS" $gateway >registry.yml
  docker-registry serve registry.yml >registry.log 2>&1 &
  disown
fi

# must COMMAND...: a step of the set-up, without which the script cannot go on.
must() { "$@" >"$work/must.out" 2>&1 || { bad "$*"; cat "$work/must.out"; exit 1; }; }
# await COMMAND...: repeats the command until it succeeds, or ends the script.
await() {
  local end=$((SECONDS + 120))
  until "$@" >"$work/await.out" 2>&1; do
    [ $SECONDS -lt $end ] || { bad "never: $*"; cat "$work/await.out"; exit 1; }
    sleep "${await_interval:-0.2}"
  done
}
not() { ! "$@"; }

# Hosts. `on HOST COMMAND...` runs a command there. ${program[HOST]} can name another release's steppe.
on() { HOME=$work/$1 nsenter -t "${host_init[$1]}" -n -m -p -u -i "--wdns=$work" "${@:2}"; }
steppe_on() { on "$1" "${program[$1]:-$bin/steppe}" "${@:2}"; }

site_cgroup=
use_cgroups() {
  local root
  root=$(findmnt -nft cgroup2 -o TARGET) || skip_test "pausing tasks needs cgroup v2"
  site_cgroup=$(mktemp -d "$root/steppe-site-XXXXXX") || skip_test "cgroup v2 is read-only"
}
remove_cgroups() {
  kill -KILL "${host_init[@]}" 2>/dev/null
  for _ in $(seq 100); do
    find "$site_cgroup" -depth -type d -delete 2>/dev/null && return
    sleep 0.1
  done
}

make_disk() {
  if [ "${disk_type:-ext4}" = ext4 ]; then
    must mkfs.ext4 -qF -E lazy_itable_init,lazy_journal_init "$1" "${disk_size:-8G}"
    return
  fi
  truncate -s "${disk_size:-8G}" "$1"
  LD_LIBRARY_PATH=$(echo /tmp/xfsprogs/usr/lib/*-linux-gnu) must /tmp/xfsprogs/usr/sbin/mkfs.xfs -q "$1"
}

boot_host() {
  local home=$work/$1 parent disk=disk options=loop
  if [ "${disk_type:-}" = folder ]; then
    disk=lib options=bind
  elif [ "$(blkid -po value -s TYPE "$home/disk")" = ext4 ]; then
    options=loop,noinit_itable
  fi
  [ -z "$site_cgroup" ] || mkdir -p "$site_cgroup/$1" "$home/cgroup"
  rm -f "$home/up"
  cat /proc/sys/kernel/random/uuid >"$home/boot_id"
  unshare --net --mount --pid --uts --ipc --fork --mount-proc bash -ec "
    hostname $1
    ${site_cgroup:+mount --bind $site_cgroup/$1 $home/cgroup; umount -Rl /sys/fs/cgroup}
    mount -t sysfs sysfs /sys
    ${site_cgroup:+mount --move $home/cgroup /sys/fs/cgroup}
    mount -t tmpfs tmpfs /run
    mount --bind $home/boot_id /proc/sys/kernel/random/boot_id
    mount -o $options $home/$disk /var/lib
    mkdir -p /var/lib/srv /var/lib/steppe ${host_directories:-}
    mount --bind /var/lib/srv /srv
    ln -sf $home/agent.log /var/lib/steppe/agent.log
    touch $home/up
    while :; do sleep 1000 & wait; done" >>"$home/agent.log" 2>&1 </dev/null &
  parent=$!
  disown
  await_interval=0.02 await test -e "$home/up"
  host_init[$1]=$(pgrep -P $parent)

  ip link add "to-$1" master lan up type veth peer name eth0 address "02:00:00:00:00:${1/s/a}" netns "${host_init[$1]}"
  on "$1" sh -c 'ip link set lo up; ip link set eth0 up'
  set_address "$1" "${address[$1]}"
}

# add_host HOST: a blank host. $server_settings, $client_settings and $agent_settings go into its configuration.
# It has the directories that $host_directories names.
add_host() {
  local number=${1/c/1}
  address[$1]=10.96.0.${number#s}
  mkdir -p "$work/$1/config"
  if [ "${disk_type:-}" = folder ]; then mkdir -p "$work/$1/lib"; else make_disk "$work/$1/disk"; fi
  cat >"$work/$1/config/site.hcl" <<HCL
server {
  ${server_settings:-}
}
client {
  cpu_total_compute = 20000
  ${client_settings:-}
}
plugin "docker" {
  config {
    endpoint = ""
    volumes { enabled = true }
    registry "docker.io" {
      mirrors      = ["http://$gateway:5000"]
      mirrors_only = true
    }
  }
}
${agent_settings:-}
HCL
  boot_host "$1"
}

# agent_on HOST: prints the agent's process id. $config_directory is one path for the configuration on all hosts.
agent_on() {
  pgrep ${config_directory:+--ns "${host_init[$1]}" --nslist pid} -of "steppe(-next)? agent -config ${config_directory:-$work/$1/config}"
}
start_agent_on() {
  on "$1" setsid -f "${program[$1]:-$bin/steppe}" agent -config "${config_directory:-$work/$1/config}" \
    >>"$work/$1/agent.log" 2>&1 </dev/null
}
# stop_agent_on HOST [SIGNAL]
stop_agent_on() {
  local pid
  pid=$(agent_on "$1") || return 0
  kill "-${2:-TERM}" "$pid"
  await_exit "$pid"
  await not agent_on "$1"
}
# await_exit PID...: a dying process loses its command line before it releases its locks and ports.
await_exit() { local pid; for pid; do await_interval=0.02 await test ! -e "/proc/$pid"; done; }

cut_link() { ip link set "to-$1" nomaster; }
restore_link() { ip link set "to-$1" master lan; }
# wire_bytes INTERFACE [OPTION-OF-IP...]: the bytes of the IP packets that have passed it, in both directions.
wire_bytes() { ip "${@:2}" -s -j link show "$1" | jq '.[0].stats64 | .rx.bytes + .tx.bytes - 14 * (.rx.packets + .tx.packets)'; }
# set_address HOST ADDRESS: as a new DHCP lease does. It lasts across reboots. $ipv6_prefix adds an IPv6 address.
set_address() {
  address[$1]=$2
  on "$1" sh -c "ip -4 addr flush dev eth0; ip addr add $2/24 dev eth0; ip route replace default via $gateway"
  [ -z "${ipv6_prefix:-}" ] || on "$1" ip addr replace "$ipv6_prefix${1/s/a}/64" dev eth0 nodad
}

disk_is_free() { [ -z "$(losetup -j "$work/$1/disk")" ]; }
power_off() {
  local host
  for host; do ip link del "to-$host"; done
  for host; do
    # EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH drops dirty pages and the open transaction (linux/ext4.h).
    must on "$host" python3 -c 'import fcntl, os, signal, struct
os.kill(-1, signal.SIGSTOP)
fcntl.ioctl(os.open("/var/lib", os.O_RDONLY), 0x8004587D, struct.pack("I", 2))'
    kill -KILL "${host_init[$host]}"
  done
  for host; do await disk_is_free "$host"; done
}
power_on() { local host; for host; do boot_host "$host"; start_agent_on "$host"; done; }

# The cluster. `steppe` and `query` are an administrator's, on a machine of their own.
enroll() {
  must steppe_on "$1" cluster "$2" -config-dir "$work/$1/config" -data-dir /var/lib/steppe -name "$1" "${@:3}"
}
talk_to() { export NOMAD_ADDR=${api_scheme:-https}://${address[$1]}:4646; }
join_token() { steppe cluster token create -role "$1" 2>/dev/null | grep -oE '[^ "]{60,}' | head -n 1; }
join_hosts() {
  local host role
  for host; do
    case $host in s*) role=server ;; *) role=client ;; esac
    add_host "$host"
    enroll "$host" join "$(join_token $role)"
    await node_is "$host" ready
  done
}
# form_cluster s1 [HOST...]
form_cluster() {
  add_host "$1"
  enroll "$1" init
  eval "$(steppe_on "$1" context env)"
  talk_to "$1"
  await node_is "$1" ready
  join_hosts "${@:2}"
}
# In $server_settings, this makes a silent node count as down after about 6 s.
# shellcheck disable=SC2034 # scripts use it
short_heartbeats=$'min_heartbeat_ttl = "2s"\nheartbeat_grace = "3s"'

# api PATH [CURL-ARGUMENT...]; query PATH JQ-FILTER
api() {
  curl -sS -m 20 ${NOMAD_CACERT:+--cacert "$NOMAD_CACERT"} -H "X-Nomad-Token: ${NOMAD_TOKEN:-}" "$NOMAD_ADDR/v1/$1" "${@:2}"
}
query() { api "$1" | jq -r "$2"; }
node_id() { query nodes "map(select(.Name == \"$1\")) | max_by(.CreateIndex).ID"; }
node_is() { [ "$(query nodes "any(.Name == \"$1\" and .Status == \"$2\")")" = true ]; }
# link_of HOST JQ-FILTER: asks the node about its connection, through the servers.
link_of() { query "client/link?node_id=$(node_id "$1")" "$2"; }
# pinned_to NAME: prints a constraint.
pinned_to() { printf 'constraint {\nattribute = "${node.unique.name}"\nvalue = "%s"\n}\n' "$1"; }
# live JOB FIELD: that field of each allocation that runs and should.
live() {
  query "job/$1/allocations" "map(select(.DesiredStatus == \"run\" and .ClientStatus == \"running\").$2) | sort | join(\" \")"
}
# add_endless_path HOST FOLDER: puts "endless" there, with a path that is too long for any copy.
add_endless_path() {
  must on "$1" sh -ec 'cd "$0"; mkdir endless; for _ in $(seq 20); do mkdir up; mv endless "up/$(printf %0250d 0)"; mv up endless; done' "$2"
}
runs_on() { [ "$(live "$1" NodeName)" = "${*:2}" ]; }
events_of() { query "job/$1/allocations" 'sort_by(.CreateIndex)[].TaskStates[]?.Events[] | .Type + ": " + .DisplayMessage'; }
# in_task JOB SCRIPT
in_task() { steppe alloc exec -i=false -t=false "$(live "$1" ID)" sh -c "$2"; }

at_end() {
  local host
  for host in "${!host_init[@]}"; do tail -n 15 "$work/$host/agent.log" | sed "s/^/$host: /"; done >>"$work/agent.log"
  [ -z "$site_cgroup" ] || remove_cgroups
}
