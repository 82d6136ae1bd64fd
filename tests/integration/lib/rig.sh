# Sourced after lib/agent.sh: the /sys, /dev and driver files of a machine with stand-in GPUs, below $rig, for the key
# host_root of plugin "devices". Every device node that is made here is the kernel's /dev/zero under another name.
# shellcheck disable=SC2154 # lib/agent.sh sets work
rig=$work/rig
nvml=$rig/usr/nvml
mkdir -p "$rig"/{dev/dri,proc/sys/kernel/random,sys/bus/pci/devices,usr/lib,usr/bin,usr/share/libdrm}
echo first-boot >"$rig/proc/sys/kernel/random/boot_id"
printf 'Character devices:\n195 nvidia\n236 nvidia-uvm\n' >"$rig/proc/devices"
printf '73BF,\tC1,\tAMD Radeon RX 6800 XT\n' >"$rig/usr/share/libdrm/amdgpu.ids"
clang-19 -shared -fPIC -o "$rig/usr/lib/libnvidia-ml.so.1" /src/tests/integration/programs/stand_in_nvml.c || exit 1
echo "the host's libcuda" >"$rig/usr/lib/libcuda.so.550.163.01"
ln -s libcuda.so.550.163.01 "$rig/usr/lib/libcuda.so.1"
printf '#!/bin/sh\necho "the smi of the host"\n' >"$rig/usr/bin/nvidia-smi"; chmod +x "$rig/usr/bin/nvidia-smi"

stand_in_node() { [ -e "$rig/dev/$1" ] || mknod -m 600 "$rig/dev/$1" c 1 5; }
# put DIRECTORY NAME=VALUE...
put() { local pair; mkdir -p "$1"; for pair in "${@:2}"; do echo "${pair#*=}" >"$1/${pair%%=*}"; done; }
slot() { printf '0000:%02x:00.0' "$1"; }
pci() { echo "$rig/sys/bus/pci/devices/$(slot "$1")"; }
# pci_card BUS VENDOR DEVICE [DRIVER]
pci_card() {
  put "$(pci "$1")" class=0x030000 "vendor=0x$2" "device=0x$3" revision=0xc1 config=present.
  [ -z "${4:-}" ] || ln -s "../../drivers/$4" "$(pci "$1")/driver"
}
# nvidia_card BUS MODEL MEMORY_MIB: it is /dev/nvidiaBUS, with the id GPU-BUS.
nvidia_card() {
  pci_card "$1" 10de 2206 nvidia
  put "$nvml/$(slot "$1")" "uuid=GPU-$1" "name=NVIDIA GeForce $2" "minor=$1" "memory_mib=$3" celsius=61 limit=320000 \
    fan0=45 manual0=0 memory_offset=0 driver=550.163.01 cuda=12040 brand=5
}
drm_nodes() {
  mkdir -p "$(pci "$1")/drm/"{"card$1","renderD$((128 + $1))"}
  stand_in_node "dri/card$1"; stand_in_node "dri/renderD$((128 + $1))"
}
hwmon() { echo "$(pci "$1")/hwmon/hwmon$1"; }
amd_card() {
  pci_card "$1" 1002 73bf amdgpu
  drm_nodes "$1"; stand_in_node kfd
  put "$(pci "$1")" mem_info_vram_total=$((16 << 30)) mem_info_vram_used=$((1 << 30)) gpu_busy_percent=97 "unique_id=a$1"
  put "$(hwmon "$1")" temp1_input=58000 power1_average=182000000 power1_cap=255000000 power1_cap_default=255000000 \
    power1_cap_min=120000000 power1_cap_max=293000000 fan1_input=1450 pwm1=102 pwm1_enable=2
}
intel_card() { pci_card "$1" 8086 56a0 i915; drm_nodes "$1"; }

# devices_plugin [SETTINGS]
devices_plugin() { printf 'plugin "devices" {\n  config {\n    host_root = "%s"\n    %s\n  }\n}\n' "$rig" "${1:-}"; }
node_json() { steppe operator api "/v1/node/$(steppe operator api /v1/nodes | jq -r '.[0].ID')"; }
node_events() { node_json | jq -r '.Events[].Message'; }
node_status() { steppe node status -self "$@"; }
