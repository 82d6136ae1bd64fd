#!/usr/bin/env bash
# (long) The arm64 image has drivers for the SD, USB and network controllers of the Raspberry Pi 3, 4 and Zero 2, and for their suppliers.
. "$(dirname "$0")/image_guest.sh"

# The product's kernel block, with the kernel's device trees and no programs.
kernel=$(sed -n 's/^package kernel \([^ ]*\) .*/\1/p' /src/image/steppe.arm64.lock)
echo none >"$work/init"
{
  sed -n '/^variable /,/^}/p; /^image {/,/^}/p; /^kernel {/,/^}/p' /src/image/steppe.hcl
  printf 'boot {\n  init = "init"\n  package = "systemd-boot-efi"\n}\ncompression { level = 1 }\nlimits { image = "96MiB" }\n'
  printf 'root {\n  package "%s" { files = ["*/broadcom/bcm2*-rpi-*.dtb"] }\n}\n' "$kernel"
} >"$work/boards.hcl"
{
  grep -E '^steppe-lock|^asked kernel' /src/image/steppe.arm64.lock
  printf 'asked root %s\nasked boot systemd-boot-efi\n' "$kernel"
  sed -n '/^package kernel/{p;s/kernel/root/p}; /^package boot systemd/p' /src/image/steppe.arm64.lock
} >"$work/boards.arm64.lock"
"$bin/steppe-image" build "$work/boards.hcl" -var arch=arm64 -netboot -o "$work/image" >"$work/out" 2>&1 || { bad "the image is built"; cat "$work/out"; exit 1; }
grep '^note: this kernel' "$work/out"
python3 "$(dirname "$0")/image_drivers.py" pi "$work"/image/*.initrd "$work"/image/*.vmlinuz bcm2837-rpi-{3-b,3-b-plus,zero-2-w}.dtb bcm2711-rpi-{4-b,400}.dtb &&
  ok "the boards' controllers have drivers" || bad "the boards' controllers have drivers"
