#!/usr/bin/env bash
# (long) The arm64 images have drivers for the SD, USB and network controllers of the Raspberry Pis and of common
# Rockchip, Allwinner and Amlogic boards, and for their suppliers. Their extensions build for both kernels.
. "$(dirname "$0")/../lib/image_guest.sh"
echo none >"$work/init"

# boards KERNEL LOCK PACKAGE DEVICE-TREE...: builds the product's kernel block, with the device trees of the kernel's package whose name
# begins so, and no programs. On arm64, drivers=minimal has the same modules, and waives their firmware.
boards() {
  local lock=/src/image/steppe.$2.lock trees
  trees=$(sed -n "s/^package kernel \($3[^ ]*\) .*/\1/p" "$lock")
  {
    sed -n '/^variable /,/^}/p; /^image {/,/^}/p; /^kernel {/,/^}/p; /^hardening {/,/^}/p' /src/image/steppe.hcl
    printf 'boot {\n  init = "init"\n  package = "systemd-boot-efi"\n}\ncompression { level = 1 }\nlimits { image = "96MiB" }\n'
    printf 'root {\n  package "%s" { files = [%s] }\n}\n' "$trees" "$(printf '"*/%s",' "${@:4}")"
  } >"$work/boards.hcl"
  {
    grep -E '^steppe-lock|^asked kernel' "$lock"
    printf 'asked root %s\nasked boot systemd-boot-efi\n' "$trees"
    grep '^package kernel' "$lock"
    sed -n "s/^package kernel $3/package root $3/p; /^package boot systemd/p" "$lock"
  } >"$work/boards.$2.lock"

  with_package_store "$bin/steppe-image" build "$work/boards.hcl" -var arch=arm64 -var "kernel=$1" -var drivers=minimal -netboot -o "$work/$1" >"$work/out" 2>&1 ||
    { bad "the image for $1 is built"; cat "$work/out"; return; }
  grep '^note: this kernel' "$work/out"
  python3 "$(dirname "$0")/../programs/image_drivers.py" pi "$work/$1"/*.initrd "$work/$1"/*.vmlinuz "${@:4}" &&
    ok "drivers for ${*:4}" || bad "drivers for ${*:4}"
}

# extensions KERNEL: each extension names only modules and files that this kernel and the packages have.
extensions() {
  local variable words=()
  for variable in compression=fast arch=arm64 "kernel=$1" gpu=all wifi=all \
    {shares,tools,java,qemu,kvm,raid,zram,binfmt,ceph,filesystems,bluetooth,modem,video,restic,guest_agent,pi_power,can,one_wire,sound,display}=true; do
    words+=(-var "$variable")
  done

  with_package_store "$bin/steppe-image" build /src/image/steppe.hcl "${words[@]}" -only-extensions -o "$work/extensions" >"$work/out" 2>&1 &&
    ok "the extensions for $1 are built" || { bad "the extensions for $1 are built"; tail "$work/out"; }
  rm -rf "$work/extensions"
}

extensions stable
extensions backports
both=(bcm2837-rpi-{3-b,3-b-plus,zero-2-w}.dtb bcm2711-rpi-{4-b,400}.dtb
  rk3328-rock64.dtb rk3399-rockpro64.dtb rk3566-quartz64-b.dtb rk3568-nanopi-r5s.dtb rk3588-rock-5b.dtb
  sun50i-{a64-pine64-plus,h5-orangepi-pc2,h6-pine-h64,h618-orangepi-zero3}.dtb
  meson-{gxl-s905x-libretech-cc,g12b-odroid-n2,sm1-odroid-c4}.dtb)
boards stable arm64 linux-image "${both[@]}"
boards backports arm64.backports linux-base "${both[@]}" bcm2712-rpi-5-b.dtb
end_test
