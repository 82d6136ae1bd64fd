#!/usr/bin/env bash
# (long) (machines) Guests that try PXE first, with one USB card's address: two names, an upgrade that lasts, a slow disk, and crash records.
. /src/tests/integration/lib/site_profiles.sh
. /src/tests/integration/lib/advice.sh

version_of() { steppe machine info -node "$1" -json | jq -r .Version; }
must steppe machine poweroff -node m1
await is_off m1

# start_racked MACHINE [QEMU-WORDS...]: the card comes first in the boot order, and the controller's card has the lowest address.
start_racked() {
  card=,bootindex=0 start_machine "$1" -device qemu-xhci -netdev hubport,id=bmc,hubid=1 \
    -fw_cfg name=opt/org.tianocore/IPv6Support,string=n -fw_cfg name=opt/org.tianocore/IPv6PXESupport,string=n \
    -device usb-net,netdev=bmc,mac=00:00:00:00:00:01 -monitor "unix:$work/$1/monitor,server,nowait" "${@:2}"
}
for machine in m2 m3; do add_machine $machine; start_racked $machine; done
diskless=steppe-020000000102 installed=steppe-020000000103

code_of() { query netboot/machines ".Waiting[] | select(.IDs[0] == \"mac-02-00-00-00-01-0${1#m}\").Code"; }
reaches "two machines wait" '^2$' query netboot/machines '.Waiting | length'
expect_text "each has the controller's card" '^true$' query netboot/machines '.Waiting | all(.IDs | length > 1 and (.[1] | startswith("mac")))'
must steppe netboot approve -node-pool memory "$(code_of m2)"
expect_text "an approval admits no other" '^1$' query netboot/machines '.Waiting | length'
must steppe netboot approve -all 1
joins $diskless
joins $installed

reaches "the installed machine is left to its disk" "$installed .* its disk" steppe netboot machines
expect_text "from which it has started" '^false$' condition disk-bypassed "node $installed"

timeout 20 "$bin/steppe" machine debug -node $diskless sh -c 'echo c >/proc/sysrq-trigger' </dev/null >/dev/null 2>&1
reaches "a diskless machine takes its crash from the firmware" 'not orderly: kernel panic: sysrq' console m2
reaches "and health reports it" 'after a kernel panic: sysrq' steppe health
expect_text "the firmware's store is empty" '^0$' steppe machine debug -node "$(node_id $diskless)" sh -c 'ls /sys/fs/pstore | wc -l' </dev/null
cut_power m2

# OVMF asks the network by PXE and by HTTP before it goes on to the disk.
printf 'profile "rack" {\n  image = "0.1.1"\n  select { node_pool = ["web"] }\n  install {}\n  rollout { soak = "1s" }\n}\n' >rack.hcl
reaches "m1 counts as off" ' m1 +down' steppe rollout machines
expect "a rollout completes" profile apply rack.hcl
expect_text "and the machine runs the new image" '^0.1.1$' version_of $installed

# The offered image finds no disk, since this one is plugged in only afterwards.
must steppe netboot offer $installed
must steppe machine poweroff -node $installed
await is_off m3
mv m3/disk m3/own
truncate -s 6G m3/disk
start_racked m3 -device virtio-scsi-pci,id=scsi -drive if=none,id=own,format=raw,file=m3/own
reaches "one command offers it the network again, where it waits for its disk" 'its disk gets 3 minutes' console m3
ask_qemu m3 'device_add scsi-hd,bus=scsi.0,drive=own'

reaches "it takes up the late disk" '/state is on /dev/sda2' console m3
reaches "health says that it runs another image than its disk has" 'image 0.1.0 from the network instead of its disk' steppe health
expect "it has not installed itself on the blank one" cmp -n 1048576 m3/disk /dev/zero
expect_text "the offer has ended" "$installed .* its disk" steppe netboot machines
end_test
