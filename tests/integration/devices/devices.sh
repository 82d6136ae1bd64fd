#!/usr/bin/env bash
# GPUs and peripherals reach tasks, on a stand-in rig: names, attributes, device nodes, libraries, shares, CDI, plugging.
# shellcheck disable=SC2016 # tasks and jobs expand their own variables
. "$(dirname "$0")/../lib/container.sh"
. "$(dirname "$0")/../lib/rig.sh"
nvidia_card 1 "RTX 3080" 10240; nvidia_card 2 "RTX 3080" 10240; nvidia_card 3 "RTX 3060" 12288
amd_card 4; amd_card 5; intel_card 6
pci_card 7 1a03 2000 ast; pci_card 8 1234 1111 bochs-drm; pci_card 9 1002 515e radeon  # of BMCs and QEMU

# plug PORT NUMBER: a serial adapter, which the kernel names ttyUSBNUMBER.
plug() {
  local usb=$rig/sys/devices/usb1/$1
  put "$usb" idVendor=10c4 idProduct=ea60 serial=A1 "devnum=$((10 + $2))"
  put "$usb/$1:1.0/ttyUSB$2" "uevent=DEVNAME=ttyUSB$2"
  stand_in_node "ttyUSB$2"
  mkdir -p "$rig/sys/class/tty"; ln -s "$usb/$1:1.0/ttyUSB$2" "$rig/sys/class/tty/"
}
unplug() { rm -r "$rig"/sys/class/tty/ttyUSB* "$rig/sys/devices/usb1"; }
plug 1-2 0
put "$rig/sys/bus/gpio/devices/gpiochip0" uevent=DEVNAME=gpiochip0; stand_in_node gpiochip0
stand_in_node tpu0; put "$rig/opt/tpu" runtime.txt=from-cdi
put "$rig/etc/cdi" "broken.json={" 'tpu.yaml=cdiVersion: "0.6.0"
kind: example.com/tpu
containerEdits:
  mounts: [{hostPath: /opt/tpu, containerPath: /opt/tpu, options: [ro, bind]}]
devices:
  - name: "0"
    containerEdits:
      env: [TPU=zero]
      deviceNodes: [{path: /dev/apex_0, hostPath: /dev/tpu0}]
  - name: hooked
    containerEdits:
      hooks: [{hookName: createContainer, path: /bin/true}]'

start_rig() {
  configure
  devices_plugin "interval = \"200ms\"
    $1"'
    device "zigbee" {
      type    = "serial"
      vendor  = "10C4"
      product = "ea60"
      serial  = "A1"
    }
    device "pins" { type = "gpio" }' >>"$work/agent.hcl"
  start_node
}
start_rig ''

groups() { node_json | jq -r '[.NodeResources.Devices[] | "\(.Vendor)/\(.Type)/\(.Name):\([.Instances[] | select(.Healthy)] | length)"] | join(",")'; }
expect_text "six cards have Nomad's names, and consoles are no GPUs" \
  '^nvidia/gpu/NVIDIA GeForce RTX 3080:2,nvidia/gpu/NVIDIA GeForce RTX 3060:1,amd/gpu/AMD Radeon RX 6800 XT:2,intel/gpu/8086:56a0:1,host/gpio/pins:1,host/serial/zigbee:1$' groups
attributes() { node_json | jq -r '.NodeResources.Devices[0].Attributes | to_entries | sort_by(.key) | map("\(.key)=\(.value.Int // .value.String)\(.value.Unit)") | join(" ")'; }
expect_text "and Nomad's attributes" '^bar1=256MiB brand=geforce compute_capability=8.6 cores_clock=2100MHz cuda_version=12.4 display_state=Disabled driver_version=550.163.01 kernel_driver=nvidia memory=10240MiB memory_clock=9501MHz pci_bandwidth=31504MB/s .* persistence_mode=Disabled power=320W' attributes
expect_text "the node counts them" 'gpu.count += 6$' node_status -verbose
expect_text "node status shows an NVIDIA card's sensors" '0000:01:00.0 .*RTX 3080 +true +98 % +61 C +187/320 W +45 % +512/10240 MiB' node_status
expect_text "and an AMD card's" '0000:04:00.0 .*6800 XT +true +97 % +58 C +182/255 W +40 % +1024/16384 MiB' node_status

# wants DEVICE [BODY]
wants() { printf 'resources {\n device "%s" {\n%s\n}\n}\n' "$1" "${2:-}"; }
list='echo nodes $(ls -d /dev/nvidia* /dev/kfd /dev/dri/* /dev/zigbee /dev/tty?* /dev/pins 2>/dev/null) cards $NVIDIA_VISIBLE_DEVICES.'
exec_job() { driver="exec" job "$1" "$(script "$2" | sed 's|^image.*|command = "/usr/bin/env"|')" "$3"; }
nvidia_common='/dev/nvidia-uvm /dev/nvidia-uvm-tools'
job two "$(script "$list; cat /usr/local/nvidia/lib64/libcuda.so.1; nvidia-smi; echo \$LD_LIBRARY_PATH; sleep 600")" "$(wants nvidia/gpu 'count = 2')"
prints "a container gets its two cards and no other" two "^nodes $nvidia_common /dev/nvidia1 /dev/nvidia2 /dev/nvidiactl cards GPU-1,GPU-2\.$"
prints "with the host's libraries" two "the host's libcuda"
prints "where its loader looks" two '^/usr/local/nvidia/lib64$'
prints "and nvidia-smi" two 'the smi of the host'
expect_text "a node that it makes itself does not open" 'Operation not permitted|Permission denied' inside two sh -c 'mknod /tmp/other c 195 3; mknod /dev/other c 195 3; head -c 1 /tmp/other /dev/other'
exec_job large "$list; cat /nvidia/lib64/libcuda.so.1; sleep 600" "$(wants gpu 'constraint {
  attribute = "${device.attr.memory}"
  operator  = "="
  value     = "12 GiB"
}')"
prints "an exec task gets the card that its constraint selects" large "^nodes $nvidia_common /dev/nvidia3 /dev/nvidiactl cards GPU-3\.$"
prints "and the libraries" large "the host's libcuda"
write_job more "$(script true)" "$(wants nvidia/gpu)"
expect_text "a further task finds the cards taken" 'nvidia/gpu in use' steppe job plan "$work/more.hcl"

job radeon "$(script "$list; head -c 4 /dev/dri/renderD133 | wc -c")" "user = \"1000\"
$(wants 'amd/gpu/AMD Radeon RX 6800 XT' 'constraint {
  attribute = "${device.ids}"
  operator  = "set_contains"
  value     = "0000:05:00.0"
}')"
prints "a card is chosen by model and id" radeon '^nodes /dev/dri/card5 /dev/dri/renderD133 /dev/kfd cards \.$'
prints "and opens for a user that is not root" radeon '^4$'

job runtime "runtime = \"nvidia\"
$(script "$list")" 'env { NVIDIA_VISIBLE_DEVICES = "2" }'
job none "runtime = \"nvidia\"
$(script "$list")"
job absent "runtime = \"nvidia\"
$(script "$list")" 'env { NVIDIA_VISIBLE_DEVICES = "7" }'
driver=podman job cdi "devices = [\"intel.com/gpu=all\", \"example.com/tpu=0\"]
$(script "$list"'; echo $TPU $(cat /opt/tpu/runtime.txt) $(head -c 2 /dev/apex_0 | wc -c)')"
driver=podman job hooked "devices = [\"example.com/tpu=hooked\"]
$(script true)"
driver=podman job unknown "devices = [\"example.com/tpu=9\"]
$(script true)"
prints "runtime = nvidia follows NVIDIA_VISIBLE_DEVICES" runtime '/dev/nvidia3 /dev/nvidiactl cards GPU-3\.$'
prints "and gives no card without it" none '^nodes cards \.$'
fails "a card that is not there is named" absent 'no GPU "7": expected all, an id, or 0 to 2'
prints "a CDI name gives the node's own cards" cdi '^nodes /dev/dri/card6 /dev/dri/renderD134 cards'
prints "and a CDI file its nodes, mounts and variables" cdi '^zero from-cdi 2$'
fails "its hooks are refused" hooked 'asks for hooks, which is not supported'
fails "a file that cannot be read is named" unknown 'no CDI file .*broken.json: line'

exec_job bridge "$list; sleep 600" "$(wants host/serial/zigbee)"
job blink "$(script "$list")" "$(wants gpio)"
prints "a serial adapter has its stable name" bridge '^nodes /dev/ttyUSB0 /dev/zigbee cards'
prints "and so has a GPIO chip" blink '^nodes /dev/pins cards'
unplug
until_text "unplugged, its task waits" 'zigbee-A1 is unplugged; waiting for it' events_of bridge
plug 1-4 1
prints "and gets it back under that name, from another port" bridge '^nodes /dev/ttyUSB1 /dev/zigbee cards'
expect_text "in the same allocation" '^running$' status_of bridge

kill_agent
start_rig 'gpu_shares = 2
    reserved_only = true'
until_text "with gpu_shares each card is listed twice" 'RTX 3080:4,' groups
expect_text "the tasks have kept their cards" '^1$' eval 'events_of two | grep -c ^Started'
job shared "$(script "$list; sleep 600")" "$(wants nvidia/gpu 'count = 2')"
prints "a second task shares both cards" shared '/dev/nvidia1 /dev/nvidia2 /dev/nvidiactl cards GPU-1,GPU-2\.$'
write_job more "$(script true)" "$(wants 'nvidia/gpu/NVIDIA GeForce RTX 3080')"
expect_text "a third does not" 'in use or unhealthy' steppe job plan "$work/more.hcl"
write_job more "$(script true)" "$(wants intel/gpu 'count = 2')"
expect_text "two shares of one card are not two cards" 'in use or unhealthy' steppe job plan "$work/more.hcl"
job sneak "runtime = \"nvidia\"
$(script true)" 'env { NVIDIA_VISIBLE_DEVICES = "all" }'
fails "reserved_only refuses a task without a device block" sneak 'only to tasks with a device block'

devices_plugin 'device "stick" { type = "usb" }' >"$work/wrong.hcl"
expect_text "a rule that selects every USB device is refused" 'needs vendor, product, serial, port or node' steppe config validate "$work/agent.hcl" "$work/wrong.hcl"
end_test
