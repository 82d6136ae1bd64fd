#!/usr/bin/env bash
# (long) Under UEFI, a downgrade that fails returns to the image that was set aside, and the firmware does not rename that.
. "$(dirname "$0")/../lib/image_guest.sh"

"$bin/steppe-image" keygen "$work/ours" >/dev/null || bad "a key"
build() { "$bin/steppe-image" build "$work/$1.hcl" -sign "$work/ours" -o "$work/$1" "${@:2}" >"$work/out" 2>&1 || { bad "image $1"; cat "$work/out"; exit 1; }; }
classes='"virtio", "fs"' version=2.0 spec "$work/new.hcl" '"loop", "squashfs", "overlay"' "" "${machine_programs[@]}"
build new -disk 256MiB
printf 'int main(void) { return 1; }\n' | clang-19 -x c -static -o "$work/useless" -
sed "/^root {/,\$d; s/\"2.0\"/\"1.0\"/; s|$bin/steppe-init|$work/useless|" "$work/new.hcl" >"$work/old.hcl"
build old

disk=$work/disk
cp --sparse=always "$work/new/steppe-2.0-amd64.raw" "$disk"; truncate -s 3G "$disk"
cp /usr/share/OVMF/OVMF_VARS_4M.fd "$work/vars"
printf 'version = 1\nagent { bind_addr = "0.0.0.0" }\n' >"$work/machine.hcl"
machine "$disk" -fw_cfg "name=opt/steppe/config,file=$work/machine.hcl"
seen "the machine is up" 1 '^steppe: ready$' || exit 1

answers "an older image that panics is staged" '^version 1\.0 staged' stage -downgrade "$work/old/steppe-1.0-amd64.efi"
slots_are "the newer one is set aside" "steppe-1.0+3.efi:pending steppe-2.0+0-0.efi:set aside"
answers "a reboot" 'reboots' reboot
seen "the newer one starts again" 2 '^steppe: ready$' || exit 1
[ "$(said '\] Kernel panic - not syncing')" = 3 ] && ok "after three tries" || bad "it panicked $(said '\] Kernel panic - not syncing') times"
answers "by the entry without a counter" '"LoaderEntry": *"set-aside\.conf"' slots -json
slots_are "and is good again" "steppe-2.0.efi:good steppe-1.0+0-3.efi:bad"

answers "another reboot" 'reboots' reboot
seen "the loader skips the entry, whose file is gone" 3 '^steppe: ready$' || exit 1
answers "and starts the image by its name" '"LoaderEntry": *"steppe-2\.0\.efi"' slots -json
end_test
