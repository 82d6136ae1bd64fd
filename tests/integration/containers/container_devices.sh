#!/usr/bin/env bash
# Devices under each kind of device policy, terminals, podman's keys, and what a namespace forbids a container.
. "$(dirname "$0")/../lib/container.sh"
python3 /src/tests/integration/programs/unusual_images.py "$storage" || exit 1
configure 'allow_caps = ["all"]'

# No driver has major 60, so opening such a node gives "No such device" unless the policy refuses first.
mknod -m 600 "$work/device" c 60 1
try='try() { (eval "true $1") 2>&1 | sed "s/.*: //" | grep . || echo opens; }'
denied='(Operation not permitted|Permission denied)'
check() { expect_text "$policy: $1" "$2" inside "$policy" sh -c "$try; $3"; }

# check_devices POLICY
check_devices() {
  policy=$1
  job "$policy" "$(image=unusual/layers:1 script "$try; mkdir -p /dev/net && mknod /dev/net/tun c 10 200 && touch /made
      mknod /other c 60 2; try '</other'; trap exit TERM; sleep 1000 & wait")
    cap_add = [\"net_admin\"]
    volumes = [\"/dev/null:/etc/motd\"]
    devices = [{ host_path = \"$work/device\", container_path = \"/dev/given\" }]"
  job "$policy-read" "$(script "$try; echo \$(try '</dev/given'), \$(try '>/dev/given')")
    devices = [{ host_path = \"$work/device\", container_path = \"/dev/given\", cgroup_permissions = \"r\" }]"

  prints "$policy: a device that was not given stays closed" "$policy" "^$denied\$"
  check "also for alloc exec, and in a bind" "^$denied\$" 'mknod /local/disk b 60 1; try "</local/disk"'
  check "a given one changes its owner and opens" '^No such device' 'chown 7 /dev/given /dev/null && try "<>/dev/given"'
  expect_text "$policy: the host's nodes are unchanged" '^00$' stat --printf %u "$work/device" /dev/null
  check "/dev/null covers a file" '^0$' 'echo text >/etc/motd && wc -c </etc/motd'
  if [ -c /dev/net/tun ]; then
    check "the image makes tun" '^opens$' 'test -e /made && try "<>/dev/net/tun"'
  fi

  if [ "$policy" = none ]; then
    fails "none: read-only access is refused" none-read 'no cgroups to enforce'
  else
    check "a node that the image brings opens" '^opens$' 'try "</jail/zero"'
    prints "$policy: read-only access is enforced" "$policy-read" "^No such device.*, $denied\$"
  fi
  steppe job stop -detach "$policy" >/dev/null
  until_text "$policy: the container ends" '^complete$' status_of "$policy"
}

start_node
job tty "$(script 'test -t 0 && echo "$(tty) $TERM" >/dev/stderr')
  tty = true" 'user = "1000"'
prints "tty gives a terminal that is the user's" tty '^/dev/pts/0 xterm'
job clock "$(script 'adjtimex >/dev/null && grep CapEff /proc/self/status')
  logging { type = \"journald\" }"
prints "a container reads the clock, and has net_raw where it is allowed" clock 'a80425fb$'
expect_text "a harmless setting warns at submission" 'logging type "journald" has no effect' cat "$work/clock.out"

job names "$(script 'echo $(grep -c ^nameserver /etc/resolv.conf) $(cat /etc/hosts)')
  volumes = [\"local/etc:/etc\", \"local/hosts:/etc/hosts\"]" 'template {
  data        = "own"
  destination = "local/hosts"
}'
prints "a mount on /etc hides no name file, and a job's own wins" names '^1 own$'
driver=podman job podman "$(script 'echo $(stat -c %u /data/a/b) $(stat -c %a /etc) $(ls /etc/passwd) $(grep " /etc " /proc/mounts)')
  volumes = [\"local/data:/data:U\"]
  tmpfs   = [\"/etc:size=1m,mode=0751\"]" 'user = "1000"
template {
  data        = "text"
  destination = "local/data/a/b"
}'
prints "podman's :U, and its tmpfs with the image's files" podman '^1000 751 /etc/passwd tmpfs .*size=1024k'

get -X PUT "$STEPPE_ADDR/v1/quota" -d '{"Name": "small", "Limits": [{"Region": "global", "RegionLimit": {"MemoryMB": 900}}]}' >/dev/null
get -X PUT "$STEPPE_ADDR/v1/namespace" -d '{"Name": "fenced", "Quota": "small", "Capabilities": {"DisabledNetworkModes": ["host"]}}' >/dev/null
fenced() { space=fenced write_job fenced "$(script true)
  $1"; steppe job validate "$work/fenced.hcl"; }
expect "a namespace admits a container on a bridge" fenced 'network_mode = "bridge"'
refused "not on the host's network" 'network_mode "host" is not allowed' fenced 'network_mode = "host"'
refused "nor by a variable" 'network_mode .* is not allowed' fenced 'network_mode = "${meta.mode}"'
refused "nor with memory that its quota does not count" 'memory_hard_limit is above' fenced 'memory_hard_limit = 4000'

if grep -q ' cgroup2 rw' /proc/self/mounts; then
  driver=podman job systemd "$(script 'trap "echo halted; exit" 37; cd /sys/fs/cgroup; mkdir init.scope &&
      echo $container $(stat -fc %T /run) $(cat cgroup.max.depth); sleep 1000 & wait')
    systemd = \"always\""
  prints "systemd mode has /run, and a writable cgroup below the task's limits" systemd '^podman tmpfs max$'
  steppe job stop -detach systemd >/dev/null
  prints "and stops with SIGRTMIN+3" systemd '^halted$'
  check_devices v2
else
  echo "SKIPPED the device policy of cgroup v2: it is not mounted"
fi

# The mounts are this test's own copies.
restart_without() {
  stop_agent
  findmnt -rn -t "$1" -o TARGET | xargs -r umount -l
  data=$work/data-$1
  start_node
}
if [ -w /sys/fs/cgroup/devices/devices.deny ]; then
  restart_without cgroup2
  check_devices v1
  until_text "its cgroup is removed" '^0$' sh -c "ls /sys/fs/cgroup/devices | grep -c $(alloc_of v1)"
else
  echo "SKIPPED the device policy of cgroup v1: it is not mounted"
fi
restart_without cgroup,cgroup2
check_devices none
end_test
