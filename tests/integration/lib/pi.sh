# Sourced after image_guest.sh by the tests of the Raspberry Pi's card.
# shellcheck disable=SC2154,SC2034 # variables are shared with image_guest.sh and the script that sources this
here=$(dirname "$0")
arm64=$(/src/tests/integration/online /src/tools/sdk/arm64 path) || { bad "the tools for arm64 are there"; exit 1; }
clang-19 --target=aarch64-linux-gnu --sysroot="$arm64" -fuse-ld=lld -static -O1 -o "$work/stand-in" "$here/../programs/stand_in_agent.c" || { bad "the stand-in is compiled"; exit 1; }

# $work/bin has the programs of `tools/sdk/arm64 build`; $missing names those that the stand-in replaces.
mkdir "$work/bin"
missing=
for program in steppe{,-init,-node,-executor}; do
  cp "/src/build/arm64/bin/$program" "$work/bin" 2>/dev/null || { cp "$work/stand-in" "$work/bin/$program"; missing+=" $program"; }
done
[ -z "$missing" ] || echo "note: not in build/arm64, so a stand-in takes the place of:$missing"

"$bin/steppe-image" keygen "$work/key" >/dev/null
cp /src/image/steppe.arm64.backports.lock "$work/pi.arm64.backports.lock"
cp /src/image/steppe.hcl "$work/pi.hcl"
# pi_image DIRECTORY BUILD-WORDS...
pi_image() {
  with_package_store "$bin/steppe-image" build "$work/pi.hcl" -var version=0.1.0 -var arch=arm64 -var "bin=$work/bin" \
    -var compression=fast -sign "$work/key" -o "$work/$1" "${@:2}" >"$work/out" 2>&1 ||
    { bad "the image $1 is built"; cat "$work/out"; exit 1; }
}

# A card, and QEMU's Raspberry Pi 3. With restricted=off the guest can reach the host.
card=$work/card
first=$card@@1M
# partition NUMBER: its name for mtools. The size of a side follows that of the image.
partition() { echo "$card@@$(sfdisk --json "$card" 2>/dev/null | jq ".partitiontable.partitions[$1 - 1].start * 512")"; }
new_card() { pi_image "$@" -raspberry-pi -config "$work/machine.hcl"; mv "$work/$1"/*.pi.raw "$card"; truncate -s 4G "$card"; }
clang-19 --target=aarch64-linux-gnu -fuse-ld=lld -nostdlib -static -Wl,--oformat=binary,--build-id=none,-e,0 -o "$work/probe" "$here/../programs/print_device_tree.S" || { bad "the probe is assembled"; exit 1; }
# QEMU reads and writes a card a sector at a time, which is slow by threads.
aio=threads
[ "$(cat /proc/sys/kernel/io_uring_disabled 2>/dev/null)" != 0 ] || aio=io_uring
# The serial port on the pins receives this while U-Boot runs: the text of a GPS receiver, and Ctrl-C.
for _ in $(seq 2000); do printf '$GPGGA,123519,4807.038,N,01131.000,E,1,08,0.9,545.4,M,46.9,M,,*47\r\n\003'; done >"$work/received"
# board QEMU-WORDS...: the guest ends when it is reset. $received is a file for its serial port.
board() {
  end_guest
  : >"$console"
  "$arm64/usr/bin/qemu-system-aarch64" -machine raspi3b -accel tcg,thread=single -nodefaults -display none -no-reboot -dtb "$work/loaded/dtb" \
    -drive "if=sd,format=raw,cache=unsafe,aio=$aio,file=$card" -serial "file:$work/pl011" \
    -chardev "file,id=pins,path=$console${received:+,input-path=$received}" -serial chardev:pins "$@" </dev/null >>"$work/qemu.out" 2>&1 &
  guest_pid=$!
}
network=(-netdev "user,id=net,restrict=${restricted:-on},hostfwd=tcp:127.0.0.1:$api_port-:4646" -device "usb-net,netdev=net")
# QEMU runs no firmware: the model loads what it would.
firmware_loads() { end_guest; python3 "$here/../programs/pi_firmware.py" "$card" bcm2837-rpi-3-b "$work/loaded" || { bad "the firmware starts the card"; exit 1; }; }
# Under QEMU, U-Boot takes minutes to load a kernel. So it starts the probe in its place, which shows the arguments.
# loader_chooses NAME PARTITION [ARGUMENT]: $extra has the machine's own arguments, $failure an overlay's, $serial the console.
loader_chooses() {
  side=$(partition "$2")
  firmware_loads >"$work/partition"
  for file in kernel initrd; do mren -i "$side" "::/$file.img" "::/$file.old"; mcopy -i "$side" "$work/probe" "::/$file.img"; done
  received=$work/received board -kernel "$work/loaded/kernel"
  timeout "${STEPPE_VM_DEADLINE:-900}" tail --pid="$guest_pid" -f /dev/null
  end_guest
  for file in kernel initrd; do mdel -i "$side" "::/$file.img"; mren -i "$side" "::/$file.old" "::/$file.img"; done
  arguments=$(grep -ao 'console=tty0[[:print:]]*' "$work/pl011")
  of_image=$(mtype -i "$side" ::/args.txt | cut -d= -f2- | sed "s/ttyAMA0/${serial:-ttyS1}/")
  [[ $arguments == "$of_image ${extra:-} loader.takes_arguments loader.takes_overlays ${failure:-} steppe.boot_partition="*" steppe.boot_side=$2 ${3:-}" ]] &&
    ok "$1" || { bad "$1: $arguments"; tail -n 20 "$console" "$work/qemu.out"; exit 1; }
}
# on_trial WORDS: writes the file as a machine does before it reboots.
on_trial() {
  printf '# GRUB Environment Block\narmed=1\nsteppe_extra=%s\n%s' "$1" "$(printf '#%.0s' {1..512})" | head -c 512 |
    mcopy -i "$first" - ::/EFI/steppe/arguments/ONCE.ENV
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
