#!/usr/bin/env bash
# (long) NVIDIA's modules: compiled once for the locked kernel, signed, and loaded with the key in db or the check waived.
. "$(dirname "$0")/../lib/image_guest.sh"
. "$(dirname "$0")/../lib/product.sh"
kernel=$(awk '$1 == "package" && $2 == "kernel" {print substr($3, 13)}' /src/image/steppe.lock)
made=steppe-0.1.0-amd64
expect() { if "${@:2}" >"$work/said" 2>&1; then ok "$1"; else bad "$1: ${*:2}"; tail -n 30 "$work/said" "$work/out"; fi; }

# ---- The modules alone

waivers='hardening {
  waive "argument module.sig_enforce" { reason = "no key" }
  waive "argument lockdown" { reason = "no key" }
}'
# modules NAME SOURCES [MORE-HCL]: builds an extension of nothing else into $work/NAME, from the product's packages.
modules() {
  cat >"$work/$1.hcl" <<HCL
image { version = "0.1.0" }
kernel { package = "linux-image-amd64" }
boot { init = "$bin/steppe-init" }
archive { components = ["non-free"] }
compression { level = 1 }
extension "nvidia" {
  nvidia_driver { $2 }
}
${3:-}
HCL
  local wanted='^steppe-lock|^[a-z]+ (kernel|headers) '
  [[ $2 != package* ]] || wanted+='| nvidia-kernel-dkms'
  grep -E "$wanted" /src/image/steppe.lock >"$work/$1.lock"
  with_package_store "$bin/steppe-image" build "$work/$1.hcl" -only-extensions -o "$work/$1" >"$work/out" 2>&1
}
modules unsigned 'package = "nvidia-kernel-dkms"'
expect "modules that no kernel would load are refused" grep -q 'would be unsigned.*-sign KEYS' "$work/out"
modules wrong 'directory = "/src/tests/support"' "$waivers"
expect "and so is a directory without the sources" grep -q 'has no nvidia-uvm/nvidia-uvm.Kbuild' "$work/out"
modules first 'package = "nvidia-kernel-dkms"' "$waivers" || { bad "the modules are built"; cat "$work/out"; exit 1; }
grep "NVIDIA's modules" "$work/out"
tail -c +16385 "$work/first/$made.extensions/nvidia.ext" >"$work/first.sqfs"
unsquashfs -q -n -d "$work/tree" "$work/first.sqfs"
for name in nvidia nvidia-uvm; do
  modinfo -F vermagic "$work/tree/usr/lib/modules/$kernel/extra/$name.ko" >"$work/out" 2>&1
  expect "$name.ko is for the locked kernel" grep -qF "$kernel " "$work/out"
done
store=${XDG_CACHE_HOME:-$HOME/.cache}/steppe-image
dpkg-deb -x "$store/debs/$(awk '$1 == "package" && $3 == "nvidia-kernel-dkms" {print $6}' /src/image/steppe.lock).deb" "$work/deb"
modules second "directory = \"$(echo "$work"/deb/usr/src/nvidia-*)\"" "$waivers"
expect "a second build, of the same sources in a directory, does not compile" grep -q 'kept from an earlier build' "$work/out"
expect "and gives the same extension" cmp "$work"/{first,second}/$made.extensions/nvidia.ext
rm -rf "$work"/{first,second,first.sqfs,tree,deb}

# ---- The product, quickly compressed

# QEMU has no card of NVIDIA's. The extension "rig" is the sysfs of one, for the agent.
card=/sys/bus/pci/devices/0000:01:00.0
cp /src/image/steppe.lock "$work/"
cat /src/image/steppe.hcl - >"$work/steppe.hcl" <<HCL
extension "rig" {
  file "$card/class" { content = "0x030000" }
  file "$card/vendor" { content = "0x10de" }
  file "$card/device" { content = "0x2206" }
  file "$card/config" { content = "present." }
  link "$card/driver" { target = "../../drivers/nvidia" }
  file "/proc/devices" { content = "236 nvidia-uvm" }
  link "/run/steppe/extensions" { target = "/run/steppe/extensions" }
}
HCL
# configure [PLUGIN]
configure() {
  cat >"$work/machine.hcl" <<HCL
version = 1
identity { hostname = "rig" }
agent {
  bind_addr = "0.0.0.0"
  server {
    enabled          = true
    bootstrap_expect = 1
  }
  plugin "raw_exec" {
    config { enabled = true }
  }
  ${1:-}
}
HCL
}
# Asks for the drivers of a GeForce RTX 3080 by its modalias, with the program that the kernel runs for a module.
cat >"$work/ask.hcl" <<'HCL'
job "ask" {
  type = "batch"
  task "ask" {
    driver = "raw_exec"
    config {
      command = "/proc/1/exe"
      args    = ["-q", "--", "pci:v000010DEd00002206sv000010DEsd00001467bc03sc00i00"]
    }
  }
}
HCL
# asks_for_the_driver NAME VARIANT QEMU-WORDS...
asks_for_the_driver() {
  product "nvidia-$2" "$work/steppe.hcl" -var drivers=minimal -var "nvidia=$2" -disk 1GiB
  end_guest
  : >"$console"
  default=$images/nvidia-$2/$made
  new_disk "$work/disk" "$work/machine.hcl"
  pc 1024 -drive "if=virtio,format=raw,file=$work/disk" "${@:3}"
  comes_up "$1: the machine is ready"
  eventually "$1: the extension is mounted" 'nvidia .*mounted' steppe machine extension list
  eventually "$1: the driver is asked for" 'valuation' steppe job run -detach "$work/ask.hcl"
}
finds_no_card() {
  seen "$1: nvidia.ko gets as far as \"No such device\"" 1 'load module extra/nvidia.ko: [Nn]o such device'
  answers "$1: its own code has run" 'NVRM: No NVIDIA GPU found' dmesg -n 5000
  # It needs symbols of nvidia.ko, which the kernel looks for only after it has accepted the signature.
  eventually "$1: nvidia-uvm.ko is loaded after it" 'nvidia_uvm: Unknown symbol nvUvm' steppe machine dmesg -n 5000
}
node_events() { steppe operator api "/v1/node/$(steppe operator api /v1/nodes | jq -r '.[0].ID')" | jq -r '.Events[].Message'; }

configure
asks_for_the_driver "no key in db" signed "${uefi[@]}"
fingerprint=$(openssl x509 -in "$key.crt" -outform der | sha256sum | cut -d' ' -f1)
seen "no key in db: the console names the key" 1 \
  "load module extra/nvidia.ko: the firmware's db lacks its key, CN=.* \\(SHA-256 $fingerprint\\): .*nvidia=waived$"
steppe machine dmesg -n 5000 >"$work/out"
expect "no key in db: the module's code has not run" awk '/NVRM/ {ran = 1} /lacks its key/ {said = 1} END {exit ran || !said}' "$work/out"

asks_for_the_driver "waived, BIOS" waived
finds_no_card "waived, BIOS"

# The emulated machine is slow, and NVML may wait for a module to load.
configure 'plugin "devices" {
    config {
      host_root    = "/run/steppe/extensions/rig"
      hang_timeout = "10m"
      interval     = "30s"
    }
  }'
owner=$(cat /proc/sys/kernel/random/uuid)
virt-fw-vars -i /usr/share/OVMF/OVMF_VARS_4M.fd -o "$work/with-key" --add-db "$owner" "$key.crt" >"$work/out" 2>&1 ||
  { bad "firmware with the key"; cat "$work/out"; exit 1; }
asks_for_the_driver "key in db" signed "${uefi[@]:0:2}" -drive "if=pflash,format=raw,file=$work/with-key"
finds_no_card "key in db"
eventually "the agent loads the extension's NVML, which misses the driver" "0000:01:00.0.*NVIDIA's kernel module is not loaded" node_events
end_test
