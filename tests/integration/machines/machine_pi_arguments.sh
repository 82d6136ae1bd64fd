#!/usr/bin/env bash
# (long) U-Boot on QEMU's Raspberry Pi 3 passes on a card's own kernel arguments, and those on trial only once.
. "$(dirname "$0")/../lib/image_guest.sh"
. "$(dirname "$0")/../lib/pi.sh"
printf 'version = 1\nboot { arguments = { "usb_storage.quirks" = "152d:0578:u" } }\n' >"$work/machine.hcl"

# A probe takes the kernel's place, so the image needs no agent, and few drivers.
cp "$work/stand-in" "$work/bin/steppe"
sed -i 's/"virtio", "storage", "net-common", "usb", "fs", "watchdog-arm", "container", /"fs", /; /^task_root {/,/^}/d' "$work/pi.hcl"
sed -i '/^asked task/d; /^package task/d' "$work/pi.arm64.backports.lock"
new_card one

on_trial 'acpi_osi=! modprobe.blacklist=uas'
extra='acpi_osi=! modprobe.blacklist=uas' loader_chooses "arguments on trial replace the card's" 2
extra=usb_storage.quirks=152d:0578:u loader_chooses "the next start has those of its steppe.hcl again" 2
on_trial ''
loader_chooses "their removal can be tried too" 2
end_test
