#!/usr/bin/env bash
# `machine install -join` reads a host's disk and network, and refuses before it writes. machine_rented.sh installs.
# shellcheck disable=SC2034 # lib/site.sh reads it
images=none
. /src/tests/integration/lib/site.sh

form_cluster s1
add_host c1
must on c1 sh -ec "ip address flush dev eth0 scope global
  ip address add 203.0.113.7/32 dev eth0
  ip address add 2001:db8::7/64 dev eth0 nodad
  ip route replace default via $gateway dev eth0 onlink"
ip route add 203.0.113.7 dev lan
echo 1 >/proc/sys/net/ipv4/ip_forward

must mkfs.ext4 -qF -L old-root disk 16M
cp disk disk.before
disk=$(losetup -f --show disk) || skip_test "there is no free loop device"
# A device that is detached while it is open goes away with this script.
exec 8<"$disk"
losetup -d "$disk"

must "$bin/steppe-image" keygen signer
head -c 2M /dev/zero | xz >zeros.img.xz
install() { steppe_on c1 machine install -image zeros.img.xz -key signer.crt -no-reboot "$@" "$disk"; }

spent=$(join_token client)
must steppe cluster token revoke "$spent"
token=$(join_token client)

refused "a disk with content needs -wipe" 'not blank: -wipe' install -join "$token"
cp out said
expect_text "and its content is named" "$disk .*holds ext4 \"old-root\" of 16 MiB" cat said
refused "a revoked token is refused" 'no disk was changed.*the join token' install -wipe -join "$spent"
refused "so is a damaged one" 'no disk was changed.*token' install -wipe -join "${token%????}"
refused "a file that is no disk image is refused" 'is no disk image' install -wipe -join - <<<"$token"
cp out said
expect_text "the token had passed" 'joins as a client' cat said
expect_text "the network is carried over" \
  "\"$gateway\"\] link \"eth0\" \{ mac = \"02:00:00:00:00:c1\" dhcp = false addresses = \[\"203.0.113.7/32\", \"2001:db8::7/64\"\] route \"0.0.0.0/0\" \{ gateway = \"$gateway\" \} \}" \
  tr -s ' \n' ' ' <said
refused "one cannot both join and create" 'either -join' install -wipe -create -join "$token"

must on c1 ip address change 203.0.113.7/32 dev eth0 valid_lft 600 preferred_lft 600
install -wipe -create >said 2>&1
expect_text "a leased address keeps DHCP" 'dhcp = true' cat said

must on c1 sh -ec "ip link add br0 up type bridge; ip route replace default dev br0"
refused "a default route over no card is refused" 'br0, which is no network card' install -wipe -create
printf 'version = 1\nnetwork {\n  dns = ["192.0.2.53"]\n}\n' >network.hcl
refused "unless a file has the network" 'is no disk image' install -wipe -create -config network.hcl
echo 'agent { bind_addr = "0.0.0.0" }' >>network.hcl
refused "which may have nothing else" 'and no other' install -wipe -create -config network.hcl

expect "the disk is untouched" cmp "$disk" disk.before
end_test
