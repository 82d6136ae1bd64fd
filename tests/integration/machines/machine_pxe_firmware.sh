#!/usr/bin/env bash
# (long) (machines) Blank guests join over the network under a BIOS, and under UEFI from a boot entry without a MAC node.
. /src/tests/integration/lib/site_images.sh
site_image first -var version=0.1.0 -disk 1GiB
. /src/tests/integration/lib/site_machines.sh

name_of() { echo "steppe-02000000010${1#m}"; }
approve() {
  reaches "$1 waits for approval" 'steppe netboot approve [0-9A-Z-]{14}' console "$1"
  must steppe netboot approve -all 1 "${@:2}"
}
variable_of() { steppe machine debug -node "$(node_id "$1")" sh -c "od -An -tx1 -j4 /sys/firmware/efi/efivars/$2-*" </dev/null; }
is_member() { needs=$1 reaches "$2" " $(name_of "$1") +ready" steppe rollout machines; }

# QEMU's only PXE ROM is iPXE. With another user class the servers take it for a card's plain ROM.
start_with_plain_rom() {
  firmware[$1]=bios
  add_machine "$1"
  printf '#!ipxe\nset user-class plain\nautoboot\n' >plain.ipxe
  start_machine "$1" -no-reboot -kernel /usr/lib/ipxe/ipxe.lkrn -initrd plain.ipxe -machine graphics=off
}

form_cluster s1
add_guest m1
reaches "m1 reports to the servers" ' m1 +ready' steppe rollout machines
must steppe image publish "$site_images/first/steppe-0.1.0-amd64.efi"
must steppe machine poweroff -node m1
await is_off m1

must steppe netboot enable -network 10.96.0.0/24 0.1.0
printf 'profile "rack" {\n  select { node_pool = ["rack"] }\n  install {}\n}\n' >rack.hcl
must steppe machine profile apply rack.hcl

start_with_plain_rom m2
reaches "a BIOS gets iPXE from the server" 'Filename: [0-9a-f]{64}\.kpxe' console m2
approve m2 -node-pool rack
reaches "it installs itself" 'is installed on /dev/vda' console m2
await is_off m2
start_machine m2
is_member m2 "and joins from its disk"
expect_text "which GRUB has started" 'steppe: starting .*steppe-0.1.0.efi' console m2
cut_power m2

# The entry is one Uri node. OVMF starts nothing from a vendor's node, and Steppe knows this shape no better.
add_machine m3
must virt-fw-vars --inplace m3/vars --set-boot-uri http://10.96.0.1:4650/amd64.efi
card=,bootindex=2 start_machine m3
approve m3
is_member m3 "a UEFI guest joins"
expect_text "from that entry" '^ *99 00$' variable_of "$(name_of m3)" BootCurrent
cut_power m3

# PXE leaves the same evidence as that start, by which a vendor's entry for PXE works too.
: >m3/console
must steppe netboot allow -name by-pxe 02:00:00:00:01:03
card=,bootindex=0 start_machine m3
needs=m3 reaches "it joins again by PXE" ' by-pxe +ready' steppe rollout machines
expect_text "from an entry with a MAC node" 'PXEv4 \(MAC:' console m3
reaches "where the stub names no file" '^ *00 00$' variable_of by-pxe LoaderImageIdentifier
cut_power m3

: >m3/console
start_from_stick m3 first
reaches "the same guest starts from a stick, and waits for its set-up" 'maintenance: pin ' console m3

must steppe netboot enable 0.1.0
await not on s1 sh -c 'ss -Huln | grep -q :4011'
steppe_on s1 netboot proxy 10.96.0.0/24 >proxy.log 2>&1 &
disown
start_with_plain_rom m4
reaches "a BIOS gets iPXE from netboot proxy" 'tftp://10.96.0.1/undionly\.kpxe' console m4
approve m4
is_member m4 "and joins without a disk"

expect "the guest with the stick has asked nobody" not grep -a 'netboot:' m3/console
end_test
