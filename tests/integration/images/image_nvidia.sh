#!/usr/bin/env bash
# (long) NVIDIA's modules load from the product's extensions without a key in db, and the kernel is locked down before a task runs.
#
# The cards are stand-ins with NVIDIA's PCI ids, which the driver probes and gives up. It stays loaded all the same on a
# machine with an NVSwitch, so a guest has a stand-in for that too, unless its load is to fail.
. "$(dirname "$0")/../lib/image_guest.sh"
. "$(dirname "$0")/../lib/product.sh"
clang-19 -shared -fPIC -o "$work/cards.so" /src/tests/integration/programs/stand_in_pci.c || exit 1

# The extension "rig" is the sysfs of a card that has its driver, for the agent.
card=/sys/bus/pci/devices/0000:01:00.0
cp /src/image/steppe.lock "$work/"
cat /src/image/steppe.hcl - >"$work/steppe.hcl" <<HCL
extension "rig" {
  file "$card/class" { content = "0x030000" }
  file "$card/vendor" { content = "0x10de" }
  file "$card/device" { content = "0x2206" }
  file "$card/config" { content = "present." }
  link "$card/driver" { target = "../../drivers/nvidia" }
  file "/proc/devices" { content = "236 nvidia-uvm" }
  link "/run/steppe/extensions" { target = "/run/steppe/extensions" }
}
HCL
product nvidia "$work/steppe.hcl" -var drivers=minimal -var nvidia=debian -disk 1GiB
default=$images/nvidia/steppe-0.1.0-amd64
"$bin/steppe-image" verify "$default.efi" -cert "$key.crt" &&
  ok "the image passes the check of a channel's publisher" || bad "the image passes the check of a channel's publisher"

# Without the marker at its end, one of the kernel's own modules is unsigned.
cat >"$work/look.hcl" <<'HCL'
job "look" {
  type = "batch"
  task "look" {
    driver = "raw_exec"
    user   = "root"
    config {
      command = "/bin/sh"
      args = ["-c", <<-SH
        echo kernel $(cat /sys/module/module/parameters/sig_enforce) $(grep -o '\[.*\]' /sys/kernel/security/lockdown)
        echo live $(awk '/^nvidia.* Live / {print $1}' /proc/modules | sort)
        head -n 1 /proc/driver/nvidia/version
        signed=$(find /proc/1/root/usr/lib/modules -name veth.ko)
        head -c -28 $signed >local/veth.ko
        echo unsigned $(busybox insmod local/veth.ko 2>&1)
        busybox insmod $signed; echo signed $(cat /sys/module/veth/initstate)
        files=/proc/1/root/run/steppe/extensions/nvidia/usr
        ls $files/share/nvidia $files/lib/*/nvidia/current
        [ -e /dev/nvidiactl ] || mknod /dev/nvidiactl c 195 255
        LD_LIBRARY_PATH=$(echo $files/lib/*/nvidia/current) $files/lib/nvidia/current/nvidia-smi; echo
        echo iommu $(cat /sys/kernel/iommu_groups/*/type | sort -u)
        echo end
      SH
      ]
    }
  }
}
HCL

# start MORE-CONFIGURATION PLUGIN QEMU-WORDS...
start() {
  cat >"$work/machine.hcl" <<HCL
version = 1
$1
agent {
  bind_addr = "0.0.0.0"
  server {
    enabled          = true
    bootstrap_expect = 1
  }
  plugin "raw_exec" {
    config { enabled = true }
  }
  $2
}
HCL
  end_guest
  : >"$console"
  new_disk "$work/disk" "$work/machine.hcl"
  LD_PRELOAD=$work/cards.so pc 1536 -drive "if=none,id=disk,format=raw,cache=unsafe,file=$work/disk" \
    -device virtio-blk-pci,drive=disk,bootindex=0 "${@:3}"
}

shows() {
  if grep -Eq -- "$2" "$work/look"; then ok "$guest: $1"; else bad "$guest: $1: no \"$2\""; cat "$work/look"; fi
}
# in_order WHAT PATTERN PATTERN: by the kernel's log.
in_order() {
  if steppe machine dmesg -n 5000 | tr '\n' ' ' | grep -Eq -- "$2.*$3"; then ok "$guest: $1"; else bad "$guest: $1"; tail -n 40 "$console"; fi
}
# states_are NVIDIA CLOSED OPEN: "here" is a file on the disk that is not mounted.
states_are() {
  answers "$guest: nvidia is $1" "^nvidia +[0-9a-f]+ +$1 " extension list
  answers "$guest: nvidia-closed is $2" "^nvidia-closed +[0-9a-f]+ +$2 " extension list
  answers "$guest: nvidia-open is $3" "^nvidia-open +[0-9a-f]+ +$3 " extension list
}

is_locked_down() {
  comes_up "$guest: the machine is ready"
  eventually "$guest: a job is taken" 'valuation' steppe job run -detach "$work/look.hcl"
  eventually "$guest: its task runs" '^end$' steppe alloc logs -job look
  cp "$work/out" "$work/look"
  shows "the task finds sig_enforce and lockdown raised" '^kernel Y \[integrity\]$'
  shows "an unsigned module is refused" '^unsigned .*Key was rejected by service'
  shows "the same module loads with its signature" '^signed live$'
}

# runs_flavour open|closed
runs_flavour() {
  is_locked_down
  shows "both of NVIDIA's modules are live" '^live nvidia nvidia_uvm$'
  shows "nvidia-smi reaches the driver" 'No supported GPUs were found'
  if [ "$1" = open ]; then
    shows "they are the open ones" '^NVRM version: NVIDIA UNIX Open Kernel Module'
    states_are mounted here mounted
  else
    shows "they are the closed ones" '^NVRM version: NVIDIA UNIX x86_64 Kernel Module'
    states_are mounted mounted here
  fi
}

# loads FIRMWARE CARD FLAVOUR MORE-CONFIGURATION QEMU-WORDS...
loads() {
  guest="$1, $2"
  start "$4" "" -device "$2" -device nvswitch "${@:5}"
  runs_flavour "$3"
  in_order "the kernel did not know their key" 'nvidia: module verification failed' 'Kernel is locked down from securityfs'
}

# It reboots once for the argument, which the manual recommends for several cards.
guest="no card"
start 'boot {
  arguments = { "iommu.passthrough" = 1 }
}' "" -device intel-iommu
is_locked_down
in_order "it is locked down before its disks are looked at" 'Kernel is locked down from securityfs' 'virtio_blk'
states_are here here here
shows "the IOMMU does not translate" '^iommu identity$'

# The emulated machine is slow, and NVML may wait for a module to load.
guest="failed load"
start "" 'plugin "devices" {
    config {
      host_root    = "/run/steppe/extensions/rig"
      hang_timeout = "10m"
      interval     = "30s"
    }
  }' -device rtx-3080
is_locked_down
shows "no module of NVIDIA's is live" '^live$'
seen "$guest: the console has the cause" 1 'nvidia-open not loaded: load module extra/nvidia.ko: [Nn]o such device'
states_are mounted here "not loaded"
node_events() { steppe operator api "/v1/node/$(steppe operator api /v1/nodes | jq -r '.[0].ID')" | jq -r '.Events[].Message'; }
eventually "the agent loads the extension's NVML, which misses the driver" "0000:01:00.0.*NVIDIA's kernel module is not loaded" node_events

loads SeaBIOS gtx-1080 closed ""
shows "the extension has OptiX" '^libnvoptix\.so\.1$'
shows "and its data" '^nvoptix\.bin$'
loads SeaBIOS rtx-3080 open 'extensions { use = ["nvidia"] }'
loads OVMF rtx-3080 open "" "${uefi[@]}"
loads OVMF gtx-1080 closed 'extensions { use = ["nvidia"] }' "${uefi[@]}"

guest="Secure Boot"
owner=$(cat /proc/sys/kernel/random/uuid)
virt-fw-vars -i /usr/share/OVMF/OVMF_VARS_4M.fd -o "$work/with-key" --secure-boot \
  --set-pk "$owner" "$key.crt" --add-kek "$owner" "$key.crt" --add-db "$owner" "$key.crt" >"$work/out" 2>&1 ||
  { bad "firmware with the key"; cat "$work/out"; exit 1; }
start "" "" -device rtx-3080 -device nvswitch -machine smm=on -global driver=cfi.pflash01,property=secure,value=on \
  -drive if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.secboot.fd -drive "if=pflash,format=raw,file=$work/with-key"
runs_flavour open
in_order "it is locked down before they load" 'steppe: the kernel is locked down' 'NVRM: loading'

# The disk stalls while the driver is read from it.
guest="stalled disk"
start "" "" -device gtx-1080 -device nvswitch
seen "$guest: its partitions are mounted" 1 '^steppe: storage: /data is on' || exit 1
monitor "block_set_io_throttle disk 0 1 0 0 0 0" >/dev/null
seen "$guest: the deadline passes" 1 '^steppe: lockdown waits no longer' || exit 1
seen "$guest: the kernel is locked down" 1 '^steppe: the kernel is locked down: module.sig_enforce=1 lockdown=integrity$'
monitor "block_set_io_throttle disk 0 0 0 0 0 0" >/dev/null
is_locked_down
states_are mounted "needs reboot" here
steppe machine reboot >"$work/out" 2>&1 || { bad "$guest: it reboots"; cat "$work/out"; }
comes_up "$guest: it is ready after a reboot"
states_are mounted mounted here
end_test
