#!/usr/bin/env bash
# (long) Crosses each kind of storage with each type of job, and with a drain, a node's death and a rebuild from backups.
# In each cell the bytes come back or the job waits for them. What the owner has exempted is in no backup.
. "$(dirname "$0")/../lib/restic.sh"
kinds='named dynamic path configured'
types='service batch periodic system sysbatch gone'
cells=$(for kind in $kinds; do for type in $types; do echo "$kind-$type"; done; done)
# Only a service takes a host path along, so nothing else of the kind is left when its job is gone.
cells=$(grep -Ev '^(path|configured)-gone$' <<<"$cells")$'\nnamed-reader'

server_settings=$short_heartbeats
for cell in $(grep ^configured <<<"$cells"); do
  host_directories+=" /var/lib/srv/$cell"
  client_settings+=$(printf 'host_volume "%s" { path = "/srv/%s" }' "$cell" "$cell")$'\n'
done
mkdir target
form_cluster s1 c1 c2
close_node s1
close_node c2

# run CELL [SETTING...]: each start notes its node in /data/starts, and then waits or ends.
run() {
  local cell=$1 type=${1#*-} config='' group='' task='' lines='' script='echo ${node.unique.name} >>/data/starts; sync'
  case $cell in
    *-reader) config="mount {"$'\n'"source = \"$cell\""$'\ntarget = "/data"\nreadonly = true\n}' script=: ;;
    named-*) config=$(named_volume "$cell") ;;
    path-*) config="volumes = [\"/srv/$cell:/data\"]" ;;
    *) group=$(printf 'volume "v" {\ntype = "host"\nsource = "%s"\n}' "$cell")
      task=$'volume_mount {\nvolume = "v"\ndestination = "/data"\n}' ;;
  esac
  case $type in
    periodic) type=batch lines='periodic { crons = ["0 3 1 1 *"] }' ;;
    gone | reader | exempt) type=service ;;
  esac
  [[ $type == *batch ]] || script+='; trap exit TERM; sleep 9999 & wait'

  must steppe job run -detach - <<HCL
job "$cell" {
  type = "$type"
  $lines
  $(meta standby_pause=30s "${@:2}")
  group "g" {
    $group
    task "t" {
      driver = "docker"
      env { RUN = "$RANDOM" }
      resources { memory = 32 }
      $task
      config {
        image = "busybox:1"
        args  = ["sh", "-c", $(jq -n --arg script "$script" '$script')]
        $config
      }
    }
  }
}
HCL
  [ -z "$lines" ] || must steppe job periodic force -detach "$cell"
}
# folder_of CELL HOST: as that host sees it.
folder_of() {
  case $1 in
    named-*) on "$2" sh -c "echo /var/lib/steppe/*/volumes/default/$1" ;;
    dynamic-*) query "volume/host/$(query "volumes?type=host&node_id=$(node_id "$2")" ".[] | select(.Name == \"$1\").ID")" .HostPath ;;
    *) echo "/srv/$1" ;;
  esac
}
has_started() { on "$2" test -s "$(folder_of "$1" "$2")/starts"; }
has_bytes() { on "$2" grep -qx "bytes of $1" "$(folder_of "$1" "$2")/"$'odd\xff\nname'; }
# A system job has a volume of its own on each node, and a run of a batch job takes the host paths that it finds.
may_start_empty() { [[ $1 == *-system || $1 == *-sysbatch || $1 =~ ^(path|configured)-(batch|periodic)$ ]]; }
has_home() { [ "$(query "job/$1/homes" 'any(.Homes[].Copies[0].Data[]; .HeldFiles)')" = true ]; }
backups_are() { [ "$(query operator/checklist '.Items[] | select(.Name == "backups").State')" = "$1" ]; }

for cell in $(grep ^dynamic <<<"$cells"); do
  must steppe volume create - <<<"$(printf 'type = "host"\nname = "%s"\nnode_id = "%s"' "$cell" "$(node_id c1)")"
done
mkdir album
echo imported >album/starts
tar -C album -cf album.tar .
must steppe volume import -node c1 -kind named named-reader album.tar
for cell in $cells; do run "$cell"; done
run named-exempt backup=off standby=off

for cell in $cells named-exempt; do
  await has_started "$cell" c1
  folder=$(folder_of "$cell" c1)
  on c1 sh -c 'echo "bytes of $0" >"$1"; mknod "$2" c 1 3' "$cell" "$folder/"$'odd\xff\nname' "$folder/null"
  await has_home "$cell"
done
for cell in $(grep -- -gone <<<"$cells"); do must steppe job stop -detach -purge "$cell"; done
on c1 sync

set_up_backups -verify-interval 0 -no-sample "$work/target"
expect "all is backed up" steppe backup run
expect "and the checklist says so" backups_are 'done'
expect_text "device files are named" 'device files are left out: named-periodic/null' steppe backup status
lacks "what the owner has exempted is in no backup" named-exempt find target

# ---- A drain ----
open_node c2
must steppe node drain -enable -yes -deadline 5s "$(node_id c1)"
for cell in $(grep -E -- '-(batch|periodic)$' <<<"$cells"); do run "$cell"; done
await has_started path-periodic c2
await has_started named-system c2
for cell in $cells; do
  expect "drain: $cell has its bytes" has_bytes "$cell" c1
  may_start_empty "$cell" || expect "drain: $cell does not start without them" not has_started "$cell" c2
done
must steppe node drain -disable -yes "$(node_id c1)"
for kind in $kinds; do await runs_on "$kind-service" c1; done

# ---- A node's death ----
# Each job has one home on c1. A job that has also run on c2 has others.
home_on() { query "job/$1/homes" ".Homes[] | select(.Copies[0].NodeName == \"$2\").Name"; }
is_of_every_node() { [[ $1 == *-system || $1 == *-sysbatch ]]; }
declare -A home
for cell in $cells; do
  home[$cell]=$(home_on "$cell" c1)
  is_of_every_node "$cell" || expect "death: $cell has a copy" steppe job home copy -instance "${home[$cell]}" "$cell"
done
expect_text "health counts the copy of a nightly job's volume" 'named volume named-periodic would lose up to' steppe health -without c1
power_off c1
await node_is c1 down

for cell in $cells; do
  if is_of_every_node "$cell"; then
    expect "death: $cell is restored" steppe backup restore -overwrite -node c2 -instance "${home[$cell]}" "$cell"
  else
    may_start_empty "$cell" || expect "death: $cell waits" not has_started "$cell" c2
    expect "death: $cell fails over" steppe job home failover -yes -replace -instance "${home[$cell]}" "$cell"
  fi
  expect "death: $cell has its bytes" has_bytes "$cell" c2
done
for kind in $kinds; do await runs_on "$kind-service" c2; done
await runs_on named-reader c2
must steppe job periodic force -detach named-periodic
await on c2 grep -qx c2 "$(folder_of named-periodic c2)/starts"
ok "death: the next run has the volume"

# ---- A rebuild ----
must steppe cluster member remove -yes c1
expect "the new homes are backed up" steppe backup run
expect_text "and a volume keeps its one history" '^1$' query job/named-periodic/backups '.Repositories | length'
power_off s1 c2
for host in s1 c1 c2; do unset "host_init[$host]"; done
unset "${!NOMAD_@}"

add_host s5
must rebuild_on s5 -secret secret -old-cluster-is-gone "$work/target"
eval "$(steppe_on s5 context env)"
talk_to s5
await node_is s5 ready
await node_is c2 down
for cell in $cells; do
  may_start_empty "$cell" || expect "rebuild: $cell waits" not has_started "$cell" s5
done
for cell in $cells; do
  may_start_empty "$cell" || continue
  expect "rebuild: $cell is restored" steppe backup restore -overwrite -node s5 -instance "${home[$cell]}" "$cell"
done
expect "one command restores the rest" steppe backup restore -all
for cell in $cells; do expect "rebuild: $cell has its bytes" has_bytes "$cell" s5; done
end_test
