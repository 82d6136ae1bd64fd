#!/usr/bin/env bash
# (long) With each kernel and all extensions, the product's modules have their firmware. A spec that lacks some is told the cure.
. "$(dirname "$0")/../lib/image_guest.sh"
cp /src/image/steppe*.lock "$work"
sed '/^ *strip  *=/d; s/fast = 3/fast = 1/' /src/image/steppe.hcl >"$work/steppe.hcl"
for program in steppe{,-init,-node,-executor}; do echo none >"$work/$program"; done

# build VARIABLE=VALUE...: the product without its programs.
build() {
  local variable words=()
  for variable in "bin=$work" compression=fast "$@"; do words+=(-var "$variable"); done
  rm -rf "$work/image"
  with_package_store "$bin/steppe-image" build "$work/steppe.hcl" "${words[@]}" -o "$work/image" >"$work/out" 2>&1
}
builds() { build "${@:2}" && ok "$1" || { bad "$1"; tail -n 30 "$work/out"; }; }

all=(gpu=all wifi=all {shares,kvm,zram,binfmt,ceph,filesystems,bluetooth,modem,video,pi_power,can,one_wire,sound,display}"=true")
for arch in amd64 arm64; do
  builds "$arch" arch=$arch kernel=stable "${all[@]}"
  builds "$arch with the kernel of backports" arch=$arch kernel=backports "${all[@]}"
done
builds "the minimal image" drivers=minimal

sed -i 's/^  modules = \[\]$/  modules = ["qede"]/' "$work/steppe.hcl"
! build drivers=minimal && grep -q '^ *qed: qed/qed_init_values' "$work/out" && ok "a module without its firmware is refused" ||
  { bad "a module without its firmware is refused"; tail "$work/out"; }
sed -i "/^kernel {/a $(grep without_firmware "$work/out")" "$work/steppe.hcl"
builds "the line of the message cures it" drivers=minimal
end_test
