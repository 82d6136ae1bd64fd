#!/usr/bin/env bash
# (long) The card on QEMU's Raspberry Pi 3, from U-Boot on: the choice of a side, state on SD, and network over USB.
. "$(dirname "$0")/../lib/image_guest.sh"
. "$(dirname "$0")/../lib/pi.sh"
[[ $missing != *steppe-* ]] || skip_test "run tools/sdk/arm64 build first"
printf 'version = 1\nagent {\n  bind_addr = "0.0.0.0"\n  server {\n    enabled = true\n    bootstrap_expect = 1\n  }\n}\n' >"$work/machine.hcl"

# A small image, with the stand-in for the agent.
cp "$work/stand-in" "$work/bin/steppe"
sed -i 's/"virtio", "storage", "net-common", "usb", "fs", "watchdog-arm", "container", /"fs", /; s/^\(  modules = \)\[\]$/\1["mmc_block", "cdc_ether"]/; /^task_root {/,/^}/d' "$work/pi.hcl"
sed -i '/^asked task/d; /^package task/d' "$work/pi.arm64.backports.lock"
new_card one

second=$(partition 3)
mcopy -i "$(partition 2)" '::/*.txt' '::/*.dtb' '::/*.elf' '::/*.dat' ::/u-boot.bin "$work"
for file in kernel.img initrd.img TRY; do : >"$work/$file"; done
mcopy -i "$second" "$work"/*.{txt,dtb,elf,dat,img} "$work"/{u-boot.bin,TRY} ::/
loader_chooses "U-Boot starts the side that asks for a trial" 3 steppe.boot_counted=once
loader_chooses "but only once" 2
mtype -i "$first" ::/autoboot.txt | tr 23 32 >"$work/flipped"

start_kernel
shows "the clock is set from 1970" 'the clock was older than this image'
shows "state is made on the card" '/state is on /dev/mmcblk.p4 \(created'
shows "data too" '/data is on /dev/mmcblk.p5 \(created'
shows "the first side runs" 'version 0.1.0 runs from partition 2$'
is_ready
end_guest
mcopy -o -i "$first" "$work/flipped" ::/autoboot.txt
loader_chooses "on the card as the machine left it, U-Boot follows autoboot.txt" 3
end_test
