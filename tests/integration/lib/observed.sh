# Sourced in place of lib/site_plain.sh by the tests of the web UI and of metrics. s1 is a server and the node node-1,
# and c1 is the node rig-2, with two stand-in GPUs. They have ACLs and all metrics.
# shellcheck disable=SC2034,SC2154 # variables are shared with the libraries
. /src/tests/integration/lib/site_plain.sh
with_acls=yes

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

# add_observed_host HOST NAME TELEMETRY
add_observed_host() {
  mkdir -p "$work/uploads"
  add_plain_hosts "$1"
  cat >"$work/$1/config/observed.hcl" <<HCL
name = "$2"
client {
  enabled = true
  meta    = { rack = "r${2#*-}" }
  host_volume "uploads" { path = "$work/uploads" }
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
  add_observed_host s1 node-1 "${1:-}"
  add_observed_host c1 rig-2 ""
  stand_in_gpu 0000:03:00.0 61000 182000000 1450 97
  stand_in_gpu 0000:06:00.0 83000 240000000 2900 100
  must on c1 mount --bind "$work/bus" /sys/bus

  SYSTEMD_DEVICE_VERIFY_SYSFS=0 start_agent_on c1
  form_plain_cluster s1
  await node_is node-1 ready
  await node_is rig-2 ready
}
