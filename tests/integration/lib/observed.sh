# Sourced after lib/agent.sh by the tests of the web UI and of metrics: a server that is also a client (node-1) and a client
# with two stand-in GPUs (rig-2), on loopback addresses of their own, with ACLs and all metrics.
# shellcheck disable=SC2154 # lib/agent.sh sets work and bin
. "$(dirname "${BASH_SOURCE[0]}")/cluster.sh"
export STEPPE_ADDR=http://$net.1:4646

# The files that the amdgpu driver has in sysfs. stand_in_gpu ADDRESS MILLIDEGREES MICROWATTS RPM PERCENT
stand_in_gpu() {
  local device=$work/bus/pci/devices/$1
  mkdir -p "$device/hwmon/hwmon3" "$device/drm/renderD128"
  ln -s ../../drivers/amdgpu "$device/driver"
  ln -s ../../../pci "$device/subsystem"
  : >"$device/uevent"
  echo 0x030000 >"$device/class"; echo 0x1002 >"$device/vendor"; echo 0x73bf >"$device/device"
  echo "$2" >"$device/hwmon/hwmon3/temp1_input"; echo "$3" >"$device/hwmon/hwmon3/power1_average"
  echo "$4" >"$device/hwmon/hwmon3/fan1_input"; echo "$5" >"$device/gpu_busy_percent"
}

# observed_config NAME NUMBER TELEMETRY
observed_config() {
  mkdir -p "$work/uploads"
  cat >"$work/$1.hcl" <<HCL
name      = "$1"
data_dir  = "$work/$1"
bind_addr = "$net.$2"
acl { enabled = true }
client {
  enabled = true
  servers = ["$net.1"]
  meta    = { rack = "r$2" }
  network_interface = "lo"
  host_volume "uploads" { path = "$work/uploads" }
}
plugin "raw_exec" {
  config { enabled = true }
}
ui {
  label {
    text             = "staging"
    background_color = "#f0b73f"
    text_color       = "black"
  }
}
telemetry {
  publish_node_metrics       = true
  publish_allocation_metrics = true
  use_node_name              = true
  $3
}
HCL
}

# $1: more lines for the telemetry block of node-1
start_observed_cluster() {
  observed_config node-1 1 "${1:-}"
  printf 'server {\n  enabled = true\n  bootstrap_expect = 1\n}\n' >>"$work/node-1.hcl"
  observed_config rig-2 2 ""
  stand_in_gpu 0000:03:00.0 61000 182000000 1450 97
  stand_in_gpu 0000:06:00.0 83000 240000000 2900 100
  start node-1
  # The stand-ins replace /sys/bus in a mount namespace that only this agent has.
  # shellcheck disable=SC2016 # the inner shell expands them
  SYSTEMD_DEVICE_VERIFY_SYSFS=0 unshare --mount --propagation private sh -c 'mount --bind "$0" /sys/bus && exec "$@"' \
    "$work/bus" "$bin/steppe" agent -config "$work/rig-2.hcl" >>"$work/rig-2.log" 2>&1 </dev/null &
  # shellcheck disable=SC2034 # lib/cluster.sh ends them
  pids["rig-2"]=$!
  bootstrap_acls
  until_text "two nodes are ready" '^2$' ready_nodes || exit 1
}
ready_nodes() { steppe operator api /v1/nodes | jq 'map(select(.Status == "ready")) | length'; }
