#!/usr/bin/env bash
# (long) CSI on two nodes with csi_plugin.py as a job: a volume is made, moves off a node that is killed, and is deleted.
images=busybox packages=python3-grpcio packages_in=grpc
. "$(dirname "$0")/../lib/container.sh"
export STEPPE_TEST_TRIES=450
grpc=/cache/stand-ins/grpc
configure 'allow_privileged = true
    volumes { enabled = true }'
cat >>"$work/agent.hcl" <<'HCL'
plugin "raw_exec" {
  config { enabled = true }
}
HCL
printf 'name = "a"\nports {\nrpc = 4647\nserf = 4648\n}\nserver {\nmin_heartbeat_ttl = "4s"\nheartbeat_grace = "4s"\n}\n' >"$work/a.hcl"
start_agent -server -client -data-dir "$data" -bind 127.0.0.1 -config "$work/agent.hcl" -config "$work/a.hcl"
# Node b has mounts and processes of its own: killing the first of them is its power cut.
start_b() {
  unshare --mount --pid --fork --kill-child --mount-proc "$bin/steppe" agent -client -node b -http-port $((port + 2)) -bind 127.0.0.1 \
    -servers 127.0.0.1:4647 -data-dir "$work/b" -config "$work/agent.hcl" >>"$work/b.log" 2>&1 </dev/null &
  b_pid=$!; started+=("$b_pid")
  until_text "node b is ready" ' b .* ready' steppe node status
}
kill_b() { kill -KILL "$b_pid"; wait "$b_pid" 2>/dev/null; }
eval "library_$(declare -f at_end)"
at_end() { kill_b; library_at_end; [ "$failures" = 0 ] || tail -n 8 "$work/b.log"; }
start_b
node_b=$(steppe operator api /v1/nodes | jq -r '.[] | select(.Name == "b") | .ID')

# plugin ID [FLAG]: a controller that is a plain process on node a, and a privileged container on each node.
plugin() {
  mkdir -p "$work/$1"
  cat >"$work/plugin.hcl" <<HCL
job "$1" {
  type = "system"
  group "controller" {
    constraint {
      attribute = "\${node.unique.name}"
      value     = "a"
    }
    task "t" {
      driver = "raw_exec"
      config {
        command = "/usr/bin/python3"
        args    = ["/src/tests/integration/programs/csi_plugin.py", "$work/$1", "controller", "${2:-}"]
      }
      env {
        PYTHONPATH      = "$grpc/usr/lib/python3/dist-packages"
        LD_LIBRARY_PATH = "$grpc/usr/lib/$(uname -m)-linux-gnu"
      }
      csi_plugin {
        id   = "$1"
        type = "controller"
      }
    }
  }
  group "node" {
    task "t" {
      driver = "docker"
      config {
        image        = "busybox:1"
        privileged   = true
        network_mode = "host"
        volumes      = ["/usr:/usr:ro", "/usr/lib:/lib:ro", "/usr/lib64:/lib64:ro", "$grpc:/grpc:ro", "/src/tests/integration/programs:/plugin:ro", "$work/$1:/shared"]
        args         = ["/usr/bin/python3", "/plugin/csi_plugin.py", "/shared", "\${node.unique.name}", "${2:-}"]
      }
      env {
        PYTHONPATH      = "/grpc/usr/lib/python3/dist-packages"
        LD_LIBRARY_PATH = "/grpc/usr/lib/$(uname -m)-linux-gnu"
      }
      csi_plugin {
        id             = "$1"
        type           = "node"
        health_timeout = "2m"
      }
    }
  }
}
HCL
  steppe job run -detach "$work/plugin.hcl" >/dev/null
  until_text "plugin $1 is healthy" "^$1 +shared.example.org +1/1 +2/2" steppe plugin status || { events_of "$1"; errors_of "$1"; exit; }
}
# create ID PLUGIN [MORE]
create() {
  printf 'type = "csi"\nid = "%s"\nplugin_id = "%s"\nsecrets { password = "open sesame" }\n%s
capability {\naccess_mode = "single-node-writer"\nattachment_mode = "file-system"\n}\n' "$1" "$2" "${3:-}" >"$work/volume.hcl"
  steppe volume create "$work/volume.hcl"
}
# use JOB VOLUME: notes its node in the volume and prints the notes. It prefers node b.
use() {
  driver='exec' write_job "$1" 'command = "/bin/sh"
    args = ["-c", "echo ${node.unique.name} >>/data/notes; echo notes $(cat /data/notes); exec sleep 600"]' 'volume_mount {
      volume      = "v"
      destination = "/data"
    }' "affinity {
      attribute = \"\${node.unique.name}\"
      value     = \"b\"
      weight    = 100
    }
    volume \"v\" {
      type            = \"csi\"
      source          = \"$2\"
      access_mode     = \"single-node-writer\"
      attachment_mode = \"file-system\"
    }"
  [ -n "${once:-}" ] || sed -i '/type *= "batch"/d; /reschedule {/,/}/d' "$work/$1.hcl"
  steppe job run -detach "$work/$1.hcl" >/dev/null
}
why_not() { steppe operator api "/v1/job/$1/evaluations" | jq -r '.[].FailedTGAllocs[]?.ConstraintFiltered // {} | keys[]'; }
calls() { grep -E "${1:-Volume|Snapshot}" "$work/shared/calls" | tr '\n' ' '; }
claims() { steppe operator api "/v1/volume/csi/$1" | jq -r '.Claims | length'; }

plugin shared
plugin plain --no-attach
expect_text "a node plugin is asked in Nomad's order" '^a GetPluginInfo a GetPluginCapabilities a NodeGetInfo a NodeGetCapabilities $' calls '^a .*Get'
use db data
until_text "a job waits for its volume" 'missing CSI Volume data' why_not db
expect_text "a volume is created" 'Created external volume vol-data' create data shared 'capacity_min = "1MiB"'
prints "the job mounts it on node b and writes" db '^notes b$'
create notes plain >/dev/null; use other notes
prints "so does one whose plugin attaches nothing" other '^notes b$'
expect "the API shows the volume" get -f --fail-early -o "$work/one.json" "$STEPPE_ADDR/v1/volume/csi/data" -o "$work/all.json" "$STEPPE_ADDR/v1/volumes?type=csi"
no_match "without its secret" sesame "$work/one.json" "$work/all.json"
no_match "nor does the servers' log hold it" -rl 'open sesame' "$data/server"
use rival data
until_text "a second writer is not placed" 'exhausted its available writer claims' why_not rival
steppe job stop -purge -detach rival >/dev/null
expect_text "a volume in use is not deleted" 'volume in use' steppe volume delete data
expect_text "nor detached" 'is meant to run' steppe volume detach data "$node_b"

kill_b
until_text "node b is down" ' b .* down' steppe node status
prints "the job moves to node a and reads what it wrote" db '^notes b a$'
expect_text "the controller has detached node b first" '^controller CreateVolume controller ControllerPublishVolume b NodeStageVolume b NodePublishVolume controller ControllerUnpublishVolume controller ControllerPublishVolume a NodeStageVolume a NodePublishVolume $' calls
until_text "without that, the task waits and says for what" 'Waiting for volume notes: .*node b .* may still be writing' events_of other
expect_text "volume status names the command" "steppe volume detach notes ${node_b:0:8}" steppe volume status notes
expect_text "nothing was mounted meanwhile" '^b$' paste -s "$work/plain/volumes/vol-notes/data/notes"
expect "the operator detaches it" steppe volume detach notes "${node_b:0:8}"
prints "and the job runs" other '^notes b a$'

: >"$work/shared/calls"
kill_agent
start_agent -server -client -data-dir "$data" -bind 127.0.0.1 -config "$work/agent.hcl" -config "$work/a.hcl"
until_text "the next agent finds its plugins" 'a NodeGetCapabilities' calls Get
until_text "and reports them" '^shared .* 1/1 +1/1' steppe plugin status
until_text "a volume grows" 'Created' create data shared 'capacity_min = "2MiB"'
expect_text "by the controller and on the node" 'ControllerExpandVolume .*a NodeExpandVolume $' calls
expect_text "volume status shows it" 'Capacity += 2.0 MiB' steppe volume status data
: >"$work/shared/calls"
expect_text "a snapshot is taken" '^snap-monday ' steppe volume snapshot create data monday
expect_text "and listed" '^snap-monday +vol-data' steppe volume snapshot list -plugin shared
steppe job stop -detach db >/dev/null
until_text "a stopped job releases its claim" '^0$' claims data
expect "the volume is deleted" steppe volume delete data
expect_text "the calls are undone in reverse" '^controller CreateSnapshot controller ListSnapshots a NodeUnpublishVolume a NodeUnstageVolume controller ControllerUnpublishVolume controller DeleteVolume $' calls
create copy shared 'snapshot_id = "snap-monday"' >/dev/null
expect "the snapshot is deleted" steppe volume snapshot delete shared snap-monday
touch "$work/shared/lie"; once=1 use deceived copy
fails "a plugin that mounts nothing fails the task" deceived 'nothing is mounted'
rm "$work/shared/lie"; use restored copy
prints "a volume from the snapshot has the data" restored '^notes b a a$'
expect_text "one volume has one id" 'registered already' create twin shared 'name = "copy"'
create far shared $'topology_request {\nrequired {\ntopology { segments { zone = "far" } }\n}\n}' >/dev/null; use distant far
until_text "topology is followed" 'not accessible from the node.s topology' why_not distant
expect "a volume is deregistered" steppe volume deregister far
expect_text "the plugin still has it" vol-far steppe operator api '/v1/volumes/external?plugin_id=shared'
expect_text "a plugin's refusal is passed on" 'NotFound: no volume nothing' sh -c "sed 's/^id = .*/id = \"nothing\"/' '$work/volume.hcl' | '$bin/steppe' volume register -"
driver=raw_exec job mute 'command = "/bin/sleep"
  args = ["600"]' 'csi_plugin {
    id             = "mute"
    type           = "monolith"
    health_timeout = "1s"
  }'
fails "a plugin that never answers fails its task" mute 'not healthy within its health_timeout of 1s'

start_b
until_text "a node that returns undoes what it had mounted" '^0$' sh -c "ls '$work/b/csi/records' | wc -l"
node_a=$(steppe operator api /v1/nodes | jq -r '.[] | select(.Name == "a") | .ID')
for id in restored other; do steppe job stop -detach $id >/dev/null; done
until_text "both plugins are on node b again" '^shared .* 2/2' steppe plugin status
use db copy
prints "a job runs on node b" db '^notes b a a b$'
: >"$work/shared/calls"
steppe node drain -enable -yes -force -detach "$node_b" >/dev/null
prints "a drain moves it" db '^notes b a a b a$'
expect_text "and keeps the plugin until it has unmounted" '^b NodeUnpublishVolume b NodeUnstageVolume controller ControllerUnpublishVolume controller ControllerPublishVolume a ' calls
until_text "then the plugin goes too" '^shared .* 1/1 +1/1' steppe plugin status
if [ -x "${STEPPE_NOMAD:-/cache/nomad}" ]; then
  nomad() { CHECKPOINT_DISABLE=1 NOMAD_ADDR=$STEPPE_ADDR "${STEPPE_NOMAD:-/cache/nomad}" "$@"; }
  expect_text "Nomad's command shows the volume" "${node_a:0:8} .* running" nomad volume status -type csi copy
  expect_text "and the plugin" 'Nodes Healthy += 1' nomad plugin status -verbose shared
  printf 'type = "host"\nname = "theirs"\nplugin_id = "mkdir"\n' >"$work/theirs.hcl"
  expect_text "it creates a host volume" 'ready' nomad volume create "$work/theirs.hcl"
else
  echo "SKIPPED Nomad's own commands: no program at STEPPE_NOMAD or /cache/nomad"
fi
end_test
