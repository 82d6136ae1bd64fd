# Sourced by csi_mount.sh and csi_mount_real.sh. They set $plugin_command, a shell line that starts the plugin with its
# volumes under /storage, and $plugin_volumes, which the plugin's container needs beside the build root's /usr.
# shellcheck shell=bash disable=SC2016,SC2154 # tasks expand these; the libraries set the variables
claims() { steppe operator api /v1/volume/csi/data | jq -r '.Claims | length'; }
mounts() { awk -v under="$data/csi/mounts/$1" 'index($2, under) == 1 { n++ } END { print n + 0 }' /proc/self/mounts; }
stored() { find "$work/plugin" -name notes -exec cat {} + | paste -sd' '; }
# use_volume JOB: appends its name to a file in the volume, prints the file and stays.
use_volume() {
  job "$1" "$(script "echo $1 >>/data/notes; echo notes \$(cat /data/notes); exec sleep 600")
    init = true" 'volume_mount {
      volume      = "v"
      destination = "/data"
    }' 'volume "v" {
      type            = "csi"
      source          = "data"
      access_mode     = "single-node-writer"
      attachment_mode = "file-system"
    }'
}
release_volume() {
  steppe job stop -detach "$1" >/dev/null
  until_text "$1 releases its claim" '^0$' claims
  expect_text "and the volume is neither published nor staged" '^0$' mounts store/
}

configure 'allow_privileged = true
    volumes { enabled = true }'
start_node
mkdir -p "$work/plugin"
job plugin "$(script "$plugin_command")
  privileged   = true
  network_mode = \"none\"
  volumes      = [\"/usr:/usr:ro\", \"/usr/lib:/lib:ro\", \"/usr/lib64:/lib64:ro\", \"$work/plugin:/storage\", $plugin_volumes]" 'csi_plugin {
    id             = "store"
    type           = "monolith"
    health_timeout = "2m"
  }'
until_text "the plugin is healthy" '^store .* 1/1 +1/1' steppe plugin status || { events_of plugin; errors_of plugin; exit; }

cat >"$work/volume.hcl" <<'HCL'
type         = "csi"
id           = "data"
plugin_id    = "store"
capacity_min = "1MiB"
secrets { password = "open sesame" }
capability {
  access_mode     = "single-node-writer"
  attachment_mode = "file-system"
}
HCL
expect_text "a volume is created" 'Created external volume' steppe volume create "$work/volume.hcl"

use_volume first
prints "a task mounts it and writes" first '^notes first$'
[ "$failures" = 0 ] || exit
expect_text "it is published on the node" '^1$' mounts "store/per-alloc/$(alloc_of first)/"
expect_text "the data is in the plugin's storage" '^first$' stored
refused "a volume in use is not deleted" 'volume in use' steppe volume delete data
release_volume first

use_volume second
prints "the next task reads what the first one wrote" second '^notes first second$'
release_volume second

expect "the volume is deleted" steppe volume delete data
expect "with its data" test -z "$(stored)"
