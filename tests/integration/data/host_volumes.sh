#!/usr/bin/env bash
# Dynamic host volumes and further disks on a real node: sizes, owners, access modes, plugins, and what vanishes.
images=busybox
. "$(dirname "$0")/../lib/container.sh"
mount --make-rshared /  # of this test's own namespace, as a host with systemd has it
export STEPPE_TEST_TRIES=200
mkdir -p "$work/plugins" "$work/existing" "$work/elsewhere"
cat >"$work/plugins/notes" <<'SH'
#!/bin/sh
echo "$1 $DHV_VOLUME_NAME $DHV_PARAMETERS" >>"$DHV_PLUGIN_DIR/../notes.log"
case $1:$DHV_PARAMETERS in
  fingerprint:*) echo '{"version": "1.2"}' ;;
  create:*refuse*) echo '{"error": "no room in the pool"}'; exit 1 ;;
  create:*lie*) echo '{"path": "/nowhere", "bytes": 1}' ;;
  create:*) mkdir -p "$DHV_VOLUMES_DIR/$DHV_VOLUME_ID"; echo "{\"path\": \"$DHV_VOLUMES_DIR/$DHV_VOLUME_ID\", \"bytes\": $DHV_CAPACITY_MIN_BYTES}" ;;
  delete:*) [ -z "$DHV_CREATED_PATH" ] || [ ! -d "$DHV_CREATED_PATH" ] || rm -r "$DHV_CREATED_PATH" ;;
esac
SH
chmod +x "$work/plugins/notes"
truncate -s 32M "$work/blank" "$work/other"; echo something | dd of="$work/other" conv=notrunc status=none
blank=$(losetup -f --show "$work/blank") other=$(losetup -f --show "$work/other")
exec 8<"$blank" 9<"$other"; losetup -d "$blank" "$other"  # they go with their last user
configure 'volumes { enabled = true }' "host_volume_plugin_dir = \"$work/plugins\"
  mount \"disk\" {
    device = \"$blank\"
    format = true
    path   = \"$work/pv\"
  }
  mount \"used\" {
    device = \"$other\"
    format = true
  }
  mount \"share\" {
    nfs  = \"127.0.0.1:/home\"
    path = \"$work/home\"
  }"
start_node 8<&- 9<&-
driver='exec'

spec() { printf 'type = "host"\nname = "%s"\n%s\n' "$1" "${2:-}" >"$work/volume.hcl"; }
create() { spec "$@"; steppe volume create "$work/volume.hcl"; }
volume() { curl -s "$STEPPE_ADDR/v1/volume/host/$(curl -s "$STEPPE_ADDR/v1/volumes?type=host" | jq -r ".[] | select(.Name == \"$1\") | .ID")" | jq -r ".$2"; }
# on JOB VOLUME SCRIPT [VOLUME-KEYS [MOUNT-KEYS [GROUP]]]: the volume is at /data.
on() {
  local config
  config=$(script "$3"); [ "$driver" != exec ] || config=$(sed 's|^image.*|command = "/bin/sh"|; s|"sh", ||' <<<"$config")
  job "$1" "$config" "user = \"${user:-}\"
    ${more_task:-}
    volume_mount {
      volume      = \"v\"
      destination = \"/data\"
      ${5:-}
    }" "volume \"v\" {
      type   = \"host\"
      source = \"$2\"
      ${4:-}
    }
    ${6:-}"
}
why_not() { steppe operator api "/v1/job/$1/evaluations?namespace=${space:-default}" | jq -r '.[].FailedTGAllocs[]?.ConstraintFiltered // {} | keys[]'; }
curl -sN "$STEPPE_ADDR/v1/event/stream?topic=HostVolume" >"$work/events" 8<&- 9<&- & started+=($!)

on early data 'echo kept >/data/note; stat -c "owner %U" /data'
until_text "a job waits for its volume" 'no host_volume data' why_not early
expect_text "a volume is made" 'is ready on node' create data 'capacity_min = "16MiB"'
prints "the job runs then, and its user owns the volume" early '^owner nobody$'
until_text "an event tells of the volume" 'HostVolumeRegistered.*"Name":"data"' cat "$work/events"
expect_text "a node has one volume of a name" 'has a volume of this name' create data
expect_text "a name is no path" 'invalid name' create ../up
expect_text "an unknown parameter is named" 'no parameter "owner"' create odd 'parameters { owner = "me" }'
expect_text "a constraint is followed" 'fails constraint' create odd $'constraint {\nattribute = "${attr.kernel.name}"\nvalue = "plan9"\n}'
expect_text "no volume is larger than the disk" 'has room for' create odd 'capacity_min = "900TiB"'
expect_text "nothing is left of those" '^1 2$' sh -c "echo \$(curl -s '$STEPPE_ADDR/v1/volumes?type=host' | jq length) \$(ls '$data/host_volumes' | grep -cv mounts)"

create full 'capacity_min = "16MiB"' >/dev/null
image_of() { stat -c '%b %s' "$data/host_volumes/$(volume "$1" ID).img" | awk '{print ($1 * 512 >= $2 ? "reserved" : "sparse"), $2}'; }
expect_text "a volume's blocks are reserved" '^reserved 16777216$' image_of full
on filler full 'dd if=/dev/zero of=/data/all bs=1M count=100 2>&1; sync; exec sleep 600'
prints "a volume holds no more than its size" filler 'No space left on device'
expect_text "and takes no more of the node's disk" '^reserved 16777216$' image_of full
driver=docker user=65534 on neighbour data 'dd if=/dev/zero of=/data/some bs=1M count=6 conv=fsync && dd if=/dev/zero of=/local/x bs=1M count=30 && echo wrote $(cat /data/note)'
prints "its neighbour writes on" neighbour '^wrote kept$'
expect_text "a volume in use is not deleted" 'in use by allocation' steppe volume delete -type host full
expect_text "volume status names its user" "$(alloc_of filler | cut -c1-8)" steppe volume status full

create one $'parameters {\nuid = 65534\nmode = "0750"\n}\ncapability { access_mode = "single-node-single-writer" }' >/dev/null
expect_text "parameters set owner and mode" '^65534 750$' stat -c '%u %a' "$(volume one HostPath)"
more_task='kill_timeout = "30s"' on first one 'trap "until [ -e /data/go ]; do sleep 0.1; done; echo first >>/data/order; exit" INT TERM; echo up; while :; do sleep 0.1; done'
prints "a single writer runs" first '^up$'
on second one 'echo second >>/data/order; echo $(cat /data/order)'
until_text "a second is not placed" 'has its single writer already' why_not second
on reader one 'touch /data/x 2>&1' 'read_only = true'
prints "a reader is, and cannot write" reader 'Read-only file system'
on wrong one true 'access_mode = "single-node-multi-writer"'
until_text "a mode that the volume lacks is named" 'no capability for single-node-multi-writer' why_not wrong
steppe job stop -detach first >/dev/null; steppe job eval -detach second >/dev/null
until_text "the next writer waits while the first stops" 'Waiting for volume one: allocation .* single writer' events_of second
touch "$(volume one HostPath)/go"
prints "and writes after it" second '^first second$'
steppe namespace apply other >/dev/null; space=other on stranger data true
space=other until_text "a volume is its namespace's" 'is in another namespace' why_not stranger

create 'shard[0]' >/dev/null; create 'shard[1]' >/dev/null
on shards shard 'echo $NOMAD_ALLOC_INDEX >/data/index' $'per_alloc = true\nsticky = true' '' 'count = 2'
until_text "per_alloc gives each allocation its volume" '^0 1$' sh -c "echo \$(cat '$(volume 'shard[0]' HostPath)/index' '$(volume 'shard[1]' HostPath)/index')"
until_text "sticky makes claims" 'shard\[1\] +shards.g\[1\]' steppe volume claim list -job shards
expect "one is deleted" steppe volume claim delete -y "$(steppe volume claim list -json | jq -r '.[0].ID')"
steppe job stop -purge -detach shards >/dev/null
until_text "the others go with their job" 'No claims' steppe volume claim list

expect_text "an external plugin makes a volume" 'is ready' create outer $'plugin_id = "notes"\ncapacity_min = "1MiB"\nparameters { tier = "a" }'
expect_text "with Nomad's variables" '^create outer \{"tier":"a"\}$' cat "$work/notes.log"
expect_text "its size is the plugin's" '^1048576$' volume outer CapacityBytes
expect_text "its refusal is passed on" 'no room in the pool' create odd $'plugin_id = "notes"\nparameters { do = "refuse" }'
expect_text "so is a path that does not exist" '/nowhere' create odd $'plugin_id = "notes"\nparameters { do = "lie" }'
expect_text "a plugin that no node has is named" 'lacks plugin lvm' create odd 'plugin_id = "lvm"'
spec known "node_id = \"$(volume data NodeID)\"
host_path = \"$work/existing\""
expect "a directory is registered" steppe volume register "$work/volume.hcl"

on follower known 'echo up; until cat /data/later/file; do sleep 0.1; done' '' 'propagation_mode = "host-to-task"'
prints "a task follows the host's mounts" follower '^up$'
touch "$work/existing/own"; mkdir "$work/existing/later"; echo arrived >"$work/elsewhere/file"; mount --bind "$work/elsewhere" "$work/existing/later"
prints "and sees a new one" follower '^arrived$'
umount "$work/existing/later"
on both known true '' 'propagation_mode = "bidirectional"'
fails "only a privileged container mounts for the host" both 'needs a container with privileged'

driver=docker on disk disk 'echo on the disk >/data/note; echo done'
prints "a blank disk is formatted and offered as a volume" disk '^done$'
driver=docker job bound "$(script 'cat /pv/note')
  volumes = [\"$work/pv:/pv\"]"
prints "and is the path that containers bind" bound '^on the disk$'
expect_text "a disk with data is not formatted" 'holds unknown data' cat "$work/agent.log"
expect_text "and is as it was" '^something' head -c 9 "$other"
driver=docker job home "$(script 'touch /home/x')
  volumes = [\"$work/home/me:/home\"]"
until_text "a container waits for a share that is away" 'Waiting for volume share: .*refused' events_of home
expect "and writes nothing to its mount point" test -z "$(ls "$work/home")"
expect_text "machine wipe lists what it erases" 'data \(.*full \(.*leaves these.*disk \(' sh -c "echo n | '$bin/steppe' machine wipe 2>&1 | tr '\n' ' '"

# As after a reboot, but for one volume whose task still has it mounted.
gone=$(volume 'shard[0]' HostPath)
kill_agent
awk -v d="$data/host_volumes/" 'index($2, d) == 1 {print $2}' /proc/self/mounts | xargs -r umount
mv "$gone" "$work/moved"
start_node 8<&- 9<&-
on again data 'cat /data/note' 'read_only = true'
prints "the next agent mounts a volume again" again '^kept$'
expect_text "one that a task still has stays on its device" '^1$' sh -c "losetup -j '$data/host_volumes/$(volume full ID).img' | wc -l"
until_text "an external plugin restores its volume" '^2$' grep -c '^create outer' "$work/notes.log"
until_text "a volume that has vanished is unavailable" '^unavailable$' volume 'shard[0]' State
expect "and is not made anew" test ! -e "$gone"

steppe job stop -detach filler >/dev/null
until_text "an unused volume is deleted" 'Successfully deleted' steppe volume delete -type host full
for name in data outer known one 'shard[0]' 'shard[1]'; do until_text "so is $name" Successfully steppe volume delete -type host "$name"; done
expect_text "their data is gone" '^mounts $' sh -c "ls '$data/host_volumes' | tr '\n' ' '"
expect "a registered directory stays" test -d "$work/existing/later"
end_test
