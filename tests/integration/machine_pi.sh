#!/usr/bin/env bash
# (long) The card on QEMU's Raspberry Pi 3, from U-Boot on: the choice of a side, state on SD, network over USB, and a job.
. "$(dirname "$0")/image_guest.sh"
. "$(dirname "$0")/pi_lib.sh"
[[ $missing != *steppe-* ]] || { echo "SKIPPED: run tools/sdk/arm64 build first"; exit 0; }

card=$work/card
first=$card@@1M
printf 'version = 1\nagent {\n  bind_addr = "0.0.0.0"\n  server {\n    enabled = true\n    bootstrap_expect = 1\n  }\n}\n' >"$work/machine.hcl"
new_card() { pi_image "$1" -raspberry-pi -config "$work/machine.hcl"; mv "$work/$1"/*.pi.raw "$card"; truncate -s 4G "$card"; }
clang-19 --target=aarch64-linux-gnu -fuse-ld=lld -nostdlib -static -Wl,--oformat=binary,--build-id=none,-e,0 -o "$work/probe" "$here/print_device_tree.S" || { bad "the probe is assembled"; exit 1; }
# QEMU reads and writes a card a sector at a time, which is slow by threads.
aio=threads
[ "$(cat /proc/sys/kernel/io_uring_disabled 2>/dev/null)" != 0 ] || aio=io_uring
# board QEMU-WORDS...: the guest ends when it is reset.
board() {
  end_guest
  : >"$console"
  "$arm64/usr/bin/qemu-system-aarch64" -machine raspi3b -accel tcg,thread=single -nodefaults -display none -no-reboot -dtb "$work/loaded/dtb" \
    -drive "if=sd,format=raw,cache=unsafe,aio=$aio,file=$card" -serial "file:$work/pl011" -serial "file:$console" "$@" </dev/null >>"$work/qemu.out" 2>&1 &
  guest_pid=$!
}
network=(-netdev "user,id=net,restrict=on,hostfwd=tcp:127.0.0.1:$api_port-:4646" -device "usb-net,netdev=net")
# QEMU runs no firmware: the model loads what it would.
firmware_loads() { end_guest; python3 "$here/pi_firmware.py" "$card" bcm2837-rpi-3-b "$work/loaded" || { bad "the firmware starts the card"; exit 1; }; }
# Under QEMU, U-Boot takes minutes to load a kernel. So it starts the probe in its place, which shows the arguments.
# loader_chooses NAME PARTITION [ARGUMENT]
loader_chooses() {
  side=$card@@$((65 + 256 * ($2 - 2)))M
  firmware_loads >"$work/partition"
  for file in kernel initrd; do mren -i "$side" "::/$file.img" "::/$file.old"; mcopy -i "$side" "$work/probe" "::/$file.img"; done
  board -kernel "$work/loaded/kernel"
  timeout "${STEPPE_VM_DEADLINE:-420}" tail --pid="$guest_pid" -f /dev/null
  end_guest
  for file in kernel initrd; do mdel -i "$side" "::/$file.img"; mren -i "$side" "::/$file.old" "::/$file.img"; done
  arguments=$(grep -ao 'console=tty0[[:print:]]*' "$work/pl011")
  [[ $arguments == "$(mtype -i "$side" ::/args.txt | cut -d= -f2-) console=ttyS1,115200 steppe.boot_partition="*" steppe.boot_side=$2 ${3:-}" ]] &&
    ok "$1" || { bad "$1: $arguments"; tail -n 20 "$console" "$work/qemu.out"; exit 1; }
}
# QEMU resets the board as soon as its watchdog is armed. Without that driver a reboot halts.
emulated="module_blacklist=bcm2835_wdt nr_cpus=1 cryptomgr.notests"
# What U-Boot chose last.
start_kernel() {
  mcopy -o -i "$side" ::/kernel.img ::/initrd.img "$work"
  board -kernel "$work/kernel.img" -initrd "$work/initrd.img" -append "$arguments $emulated" "${network[@]}"
}
shows() { until_line "$1" "$console" "$2" || exit 1; }
is_ready() { shows "it gets an address over USB" '10\.0\.2\.15'; shows "it is ready" '^steppe: ready'; }

# First a small image, with the stand-in for the agent.
mv "$work/bin/steppe" "$work/agent"
cp "$work/stand-in" "$work/bin/steppe"
cp "$work/pi.hcl" "$work/whole.hcl"
sed -i 's/"virtio", "storage", "net-common", "usb", "fs", "watchdog-arm", "container", /"fs", /; s/^\(  modules = \)var.arch.*/\1["mmc_block", "cdc_ether"]/; /^task_root {/,/^}/d' "$work/pi.hcl"
sed -i '/^asked task/d; /^package task/d' "$work/pi.arm64.lock"
new_card one

second=$card@@321M
mcopy -i "$card@@65M" '::/*.txt' '::/*.dtb' '::/*.elf' '::/*.dat' ::/u-boot.bin "$work"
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

[ -z "$missing" ] || { echo "SKIPPED: a job, as build/arm64 has no agent"; exit 0; }
# The whole chain, with the product.
mv "$work/agent" "$work/bin/steppe"
mv "$work/whole.hcl" "$work/pi.hcl"
cp /src/image/steppe.arm64.lock "$work/pi.arm64.lock"
new_card product
mtype -i "$card@@65M" ::/args.txt | sed "s/\$/ $emulated/" >"$work/args"
mcopy -o -i "$card@@65M" "$work/args" ::/args.txt
firmware_loads >/dev/null
board -kernel "$work/loaded/kernel" "${network[@]}"
STEPPE_VM_DEADLINE=1200 is_ready
steppe job run -detach -var word=raspberry /src/tests/vm/script.nomad.hcl >"$work/out" 2>&1 || { bad "a job is accepted"; cat "$work/out"; exit 1; }
for _ in $(seq "${STEPPE_VM_DEADLINE:-420}"); do
  steppe alloc logs -job script 2>&1 | grep '^script raspberry' >"$work/out" && break
  sleep 1
done
[ -s "$work/out" ] && ok "a job runs" || bad "a job runs"
