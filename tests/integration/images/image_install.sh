#!/usr/bin/env bash
# (long) A machine started from one disk is installed onto a second, empty one over its API, and starts from that alone; a configuration is applied to it,
# of which some counts at once; two resets make it new, the first but for its configuration. One that was started over the network is sent image, boot
# loader and extension, and installed, twice. Without the last of the installation's steps, the boot
# loader's name, firmware finds nothing there.
. "$(dirname "$0")/../lib/image_guest.sh"

"$bin/steppe-image" keygen "$work/ours" -name ours >/dev/null || bad "a key"
classes='"virtio", "fs"' spec "$work/machine.hcl" '"loop", "squashfs", "overlay"' "sign {
  key         = \"$work/ours.key\"
  certificate = \"$work/ours.crt\"
}"'
extension "notes" {
  file "/usr/share/notes" { content = "some" }
}' "${machine_programs[@]}"
"$bin/steppe-image" build "$work/machine.hcl" -o "$work/image" -disk 192MiB -netboot >"$work/out" 2>&1 || { bad "the image"; cat "$work/out"; exit 1; }
medium=$work/image/steppe-0.0.7-amd64.raw disk=$work/installed
cat >"$work/steppe.hcl" <<'HCL'
version = 1
identity { hostname = "first" }
agent {
  bind_addr = "0.0.0.0"
  server {
    enabled          = true
    bootstrap_expect = 1
  }
}
HCL
mcopy -i "$medium@@1M" "$work/steppe.hcl" ::/steppe.hcl || bad "the medium's configuration"
truncate -s 3G "$disk"
new_firmware() { cp /usr/share/OVMF/OVMF_VARS_4M.fd "$work/vars"; }

new_firmware
machine "$medium" -drive "if=none,id=second,format=raw,file=$disk" -device virtio-blk-pci,drive=second
seen "the machine is up" 1 '^steppe: ready$' || exit 1
refuses_with 404 "a disk that there is not: refused" 'has no disk /dev/vdx; it has /dev/vda of' install /dev/vdx
refuses_with 409 "the disk that it runs from: refused" 'was started from' install -wipe /dev/vda
answers "the second disk is installed" 'steppe-0\.0\.7\.efi is installed on /dev/vdb with its configuration' install /dev/vdb
grep -q '^The machine starts from there once the medium .* is out: steppe machine reboot$' "$work/out" && ok "and what to do next is said" || { bad "what to do next"; cat "$work/out"; }
answers "the list of disks has its first partition at once" 'vdb1 .* STEPPE-' disks
answers "and its last" 'vdb3 .* STEPPE-' disks
refuses_with 409 "what is there is not overwritten unasked" 'an installation of Steppe: say -wipe' install /dev/vdb
power_off "it powers off" || exit 1

new_firmware
console=$work/second
machine "$disk"
seen "from the second disk alone: the agent is ready" 1 '^steppe: ready$' || exit 1
seen "its state is on that disk" 1 '^steppe: storage: /state is on /dev/vda2 \(created\)'
seen "its data, too" 1 '^steppe: storage: /data is on /dev/vda3 \(created\)'
answers "with the extension that its image needs" '^notes .* mounted .*running, steppe-0\.0\.7\.efi' extension list

# "NAME ID" of the node that the agent is, once it is registered.
node() {
  local got
  for _ in $(seq 240); do got=$(steppe node status -json 2>/dev/null | jq -r '.[] | .Name + " " + .ID'); [ -n "$got" ] && break; sleep 0.5; done
  printf '%s' "$got"
}
# shellcheck disable=SC2053 # a pattern
is_node() { local got; got=$(node); [[ $got == $2 ]] && ok "$1" || bad "$1: the node is \"$got\", expected \"$2\""; }
is_node "with the medium's configuration" 'first *'
first=$(node)
refuses_with 404 "no configuration was applied to it" 'no configuration was applied' config get
sed 's/"first"/"second"/' "$work/steppe.hcl" >"$work/second.hcl"
cat >>"$work/second.hcl" <<'HCL'
network {
  link "main" {
    name      = "eth0"
    addresses = ["10.0.2.77/24"]
  }
}
HCL
sed 's/hostname/hostnam/' "$work/second.hcl" >"$work/bad.hcl"
refuses_with 400 "one with a fault: refused, with its place" 'config:2,' config apply "$work/bad.hcl"
answers "one is applied" 'a reboot is needed for: identity$' config apply "$work/second.hcl"
grep -q '^Counts now: network$' "$work/out" && ok "and says what counts now" || { bad "and says what counts now"; cat "$work/out"; }
answers "applied again, the reboot is still due" 'a reboot is needed for: identity$' config apply "$work/second.hcl"
seen "that does" 1 '^steppe: machine: .*eth0 .*10\.0\.2\.77/24'
is_node "the rest does not" "$first"
steppe machine config get >"$work/out" 2>&1; cmp "$work/second.hcl" "$work/out" && ok "the machine gives it back" || bad "the machine gives it back"

# Both ends at once: what needs a reboot counts, and state is new but for the document.
refuses "a reset that nobody confirms" 'Nothing was wiped.*-yes' wipe
answers "a reset is asked for" 'makes /dev/vda3 and /dev/vda2 new; until then' wipe -yes
answers "the machine says so" 'Next Start .*/dev/vda3 and /dev/vda2 new' info
answers "and taken back" 'stay as they are$' wipe -cancel
answers "a reset that keeps it" 'makes /dev/vda3 and /dev/vda2 new and keeps the configuration' wipe -keep-config -yes
answers "takes a reboot" 'reboots' reboot
seen "the machine is up again" 2 '^steppe: ready$' || exit 1
is_node "the rest counts now" 'second *'
second=$(node)
[ "${second#* }" != "${first#* }" ] && ok "it is a new node" || bad "it is still the node ${first#* }"
seen "on new data" 2 '^steppe: storage: /data is on /dev/vda3 \(created\)'
[ "$(said '/state is on /dev/vda2 \(created\)')" = 1 ] && ok "and the same state partition" || bad "its state was made anew"

answers "a reset of everything" 'makes /dev/vda3 and /dev/vda2 new; until then' wipe -yes
answers "takes a reboot, too" 'reboots' reboot
seen "the machine is up once more" 3 '^steppe: ready$' || exit 1
seen "its state is new" 2 '^steppe: storage: /state is on /dev/vda2 \(created\)'
seen "its data, too" 3 '^steppe: storage: /data is on /dev/vda3 \(created\)'
refuses_with 404 "what was applied is gone" 'no configuration was applied' config get
is_node "what lies on the ESP is not" 'first *'
slots_are "and its image neither" "steppe-0.0.7.efi:good"
power_off "it powers off" || exit 1

# Over the network a machine has nothing but its memory.
made=$work/image/steppe-0.0.7-amd64 other=$work/other
truncate -s 3G "$other"
told=(-fw_cfg "name=opt/steppe/config,file=$work/steppe.hcl")
new_firmware
console=$work/network
disk_order='' machine "$other" -kernel "$made.vmlinuz" -initrd "$made.initrd" -append "console=ttyS0 quiet panic=-1 no_timer_check cryptomgr.notests" "${told[@]}"
seen "a machine without any medium is up" 1 '^steppe: ready$' || exit 1
refuses_with 404 "it has no image to copy: refused, with what to do" 'machine install -image' install /dev/vda
refuses_with 403 "a boot loader that nobody signed: refused" 'boot loader.*not signed' install -image "$made.efi" -loader /usr/lib/systemd/boot/efi/systemd-bootx64.efi /dev/vda
refuses_with 404 "an image whose extension is not there: refused" 'needs an extension' install -image "$made.efi" /dev/vda
answers "that is added" '^extension notes [0-9a-f]{12} is on this machine; the running image needs it' extension add "$made.extensions/notes.ext"
answers "then it is installed" 'steppe-0\.0\.7\.efi is installed on /dev/vda' install -image "$made.efi" /dev/vda
power_off "it powers off" || exit 1
new_firmware
console=$work/from-network
machine "$other" "${told[@]}"
seen "and starts from its disk" 1 '^steppe: ready$' || exit 1
answers "with its extension" '^notes .* mounted .*running, steppe-0\.0\.7\.efi' extension list
power_off "it powers off" || exit 1

new_firmware
console=$work/anew
disk_order='' machine "$other" -kernel "$made.vmlinuz" -initrd "$made.initrd" -append "console=ttyS0 quiet panic=-1 no_timer_check cryptomgr.notests steppe.diskless" "${told[@]}"
seen "over the network again, told to leave disks alone: it is up" 1 '^steppe: ready$' || exit 1
answers "it has the extension" '^extension notes [0-9a-f]{12} is on this machine' extension add "$made.extensions/notes.ext"
refuses_with 409 "what its disk holds is not overwritten unasked" 'an installation of Steppe: say -wipe' install -image "$made.efi" /dev/vda
answers "a configuration is applied to it" 'a reboot is needed for: identity, agent; it is kept in memory alone' config apply "$work/second.hcl"
answers "then it is installed anew" 'steppe-0\.0\.7\.efi is installed on /dev/vda with its configuration' install -wipe -image "$made.efi" /dev/vda
power_off "it powers off" || exit 1
new_firmware
console=$work/applied
machine "$other"
seen "and starts from its disk, with nobody to tell it anything" 1 '^steppe: ready$' || exit 1
is_node "what was applied came along" 'second *'
steppe machine config get >"$work/out" 2>&1; cmp "$work/second.hcl" "$work/out" && ok "as it was" || bad "as it was"
power_off "it powers off" || exit 1

mdel -i "$disk@@1M" ::/EFI/BOOT/BOOTX64.EFI || bad "take the name away"
new_firmware
console=$work/mutant
machine "$disk"
seen "without the last step firmware finds nothing" 1 'No bootable option|[Ff]ailed to (load|start)|Shell>|PXE|Not Found'
[ "$(said '^steppe: ')" = 0 ] && ok "and nothing starts" || bad "it started nevertheless"
end_test
