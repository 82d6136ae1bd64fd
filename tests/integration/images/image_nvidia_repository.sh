#!/usr/bin/env bash
# (long) NVIDIA's driver comes from another apt repository by one variable and a lock.
#
# The repository has Debian's packages, with other revisions and with two of the names that NVIDIA uses.
. "$(dirname "$0")/../lib/image_guest.sh"
store=${XDG_CACHE_HOME:-$HOME/.cache}/steppe-image
repository=$work/repository
line="deb [trusted=yes] copy:$repository /"
made=steppe-0.1.0-amd64.extensions
expect() { if "${@:2}"; then ok "$1"; else bad "$1: ${*:2}"; tail -n 30 "$work/out"; fi; }
image() { with_package_store "$bin/steppe-image" "$1" "$work/steppe.hcl" "${@:2}" >"$work/out" 2>&1; }

# The product's blocks for the driver, and nothing else. The kernel stays the locked one, whose modules are compiled already.
kernel=$(awk '$1 == "package" && $2 == "kernel" {print $3}' /src/image/steppe.lock)
cat - <(sed -n '/^\(variable "nvidia\|extension "nvidia\|archive \)/,/^}/p' /src/image/steppe.hcl) >"$work/steppe.hcl" <<HCL
image { version = "0.1.0" }
kernel { package = "$kernel" }
boot { init = "$bin/steppe-init" }
compression { level = 1 }
HCL
grep -E '^steppe-lock|^[a-z]+ (kernel|headers|nvidia) ' /src/image/steppe.lock | sed "s/ linux-image-amd64$/ $kernel/" >"$work/steppe.lock"
image build -var nvidia=debian -only-extensions -o "$work/debian" || { bad "Debian's driver is built"; cat "$work/out"; exit 1; }

# offer DEB NAME VERSION: only the control file changes.
offer() {
  local deb=$2_$3.deb
  cp "$1" "$repository/$deb"
  mkdir -p "$work/control"
  printf 'Package: %s\nVersion: %s\nArchitecture: amd64\nMaintainer: nobody\nDescription: none\n' "$2" "$3" >"$work/control/control"
  tar -C "$work/control" -cJf "$work/control.tar.xz" ./control
  ar r "$repository/$deb" "$work/control.tar.xz"
  printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "$deb" "$(stat -c %s "$repository/$deb")" \
    "$(sha256sum <"$repository/$deb" | cut -c1-64)" | cat "$work/control/control" - >>"$repository/Packages"
}
mkdir "$repository"
while read -r _ _ name version _ digest; do
  case $name in
    nvidia-open-kernel-dkms) name=nvidia-kernel-open-dkms ;;
    nvidia-smi) name=nvidia-driver-cuda small=$store/debs/$digest.deb ;;
  esac
  offer "$store/debs/$digest.deb" "$name" "${version%-*}-0local"
done < <(grep '^package nvidia ' /src/image/steppe.lock)
offer "$small" libcuda1 999.1-1
offer "$small" "$kernel" 999.1-1

image build -var "nvidia=$line" -only-extensions -o "$work/newer"
expect "a build needs the repository's own lock" grep -q 'steppe.nvidia.lock: no such file' "$work/out"
image lock -var "nvidia=$line" -var nvidia_branch=999
expect "a branch without modules is refused" grep -q 'version 999.1 has no package nvidia-open-kernel-dkms or nvidia-kernel-open-dkms' "$work/out"

expect "the repository is locked" image lock -var "nvidia=$line"
versions=$(awk '$1 == "package" && $2 == "nvidia" {print $4}' "$work/steppe.nvidia.lock" | sort -u)
expect "all of the driver comes from it, in one version" grep -qxE '[0-9.]+-0local' <<<"${versions//$'\n'/ }"
expect "and no other package" diff <(grep -E '^package (kernel|headers) ' "$work/steppe.lock") <(grep -E '^package (kernel|headers) ' "$work/steppe.nvidia.lock")

# The build has to fetch them again, as on another computer.
forget() { awk '$4 ~ /-0local$/ {print $6 ".deb"}' "$work/steppe.nvidia.lock" | while read -r deb; do rm -f "$store/debs/${deb%.deb}".*; done; }
forget
expect "the extensions are built" image build -var "nvidia=$line" -only-extensions -o "$work/newer"
expect "from packages that are fetched by the lock" grep -q '^fetching nvidia-kernel-open-dkms .*-0local' "$work/out"
expect "without compiling the same sources again" test "$(grep -c 'kept from an earlier build' "$work/out")" = 2
expect "and are the same as from Debian's packages" diff -r "$work"/{debian,newer}/$made
forget
end_test
