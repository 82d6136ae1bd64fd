#!/usr/bin/env bash
# (long) (machines) Guests that run Debian from memory, with a /32 and no DHCP, join or create a cluster by one command.
. /src/tests/integration/lib/site_images.sh
eval "product_$(declare -f site_spec)"
site_spec() { product_site_spec; echo 'extension "old-cards" { modules = ["r6040"] }'; }
site_image old-cards -var version=0.1.0 -disk 1GiB
# shellcheck disable=SC2034 # lib/site.sh reads it
images=none
. /src/tests/integration/lib/site_machines.sh

kernel=$(find /boot -name 'vmlinuz-*' | head -n 1)
release=${kernel#*vmlinuz-}

# Debian's initramfs lacks some modules that every rescue system has.
make_rescue_system() {
  mkdir -p rescue/usr/bin
  cp /src/tests/integration/programs/rescue_init rescue/
  cp /usr/bin/busybox rescue/usr/bin/
  modprobe -S "$release" -aD loop squashfs vfat nls_cp437 nls_ascii ext4 efivarfs virtio_net virtio_blk virtio_pmem nd_pmem |
    awk '$1 == "insmod" {print "/usr" $2}' | sort -u | xargs cp --parents -t rescue
  cp --parents -t rescue "/usr/lib/modules/$release"/modules.*

  cp "/boot/initrd.img-$release" rescue.initrd
  truncate -s %4 rescue.initrd
  (cd rescue && find . | cpio --quiet -o -H newc) >>rescue.initrd
}

# start_rescue MACHINE [QEMU-WORDS...]
start_rescue() {
  : >"$1/console"
  start_machine "$1" -no-reboot -kernel "$kernel" -initrd rescue.initrd "${@:2}" -append \
    "console=ttyS0 quiet no_timer_check net.ifnames=0 rdinit=/rescue_init address=${address[$1]} gateway=$gateway"
  reaches "$1 runs the rescue system" 'the rescue system is up' console "$1"
}

# in_rescue MACHINE NAME PATTERN COMMAND: the command ends or reboots, and its output matches.
in_rescue() {
  local skipped
  skipped=$(($(console "$1" | wc -l) + 1))
  echo "$4" >"$1/keys"
  needs=$1 reaches "$1 has run the command" '^(exit code|Rebooting)' console_from "$1" $skipped
  grep -Eaq -- "$3" out || give_up "$2"
  ok "$2"
}
console_from() { console "$1" | tail -n "+$2"; }

start_installed() { await is_off "$1"; start_machine "$1"; }
on_esp() { mtype -i "$1/disk@@1M" "::$2"; }
has_no_join_log() { mdir -b -i "$1/disk@@1M" ::EFI/steppe >listed && ! grep -qi join.log listed; }
status_without_token() { curl -sk -m 20 -o /dev/null -w '%{http_code}\n' "https://${address[$1]}:4646/v1/$2"; }

form_cluster s1
echo 1 >/proc/sys/net/ipv4/ip_forward
for number in 1 2 3; do
  address[m$number]=203.0.113.$number
  ip route add "203.0.113.$number" dev lan
  add_machine m$number
done
kill "$(pgrep -P $$ -x dnsmasq)"
firmware[m2]=bios firmware[m3]=bios

make_rescue_system
cp "$bin/../portable/steppe" www/
cp "$image_key.crt" www/image.crt
must "$bin/steppe-image" keygen other
cp other.crt www/
xz -0 -c "$site_images"/old-cards/*.raw >www/steppe.img.xz
install='./steppe machine install -image steppe.img.xz -key image.crt'

# Under UEFI, over an old system.
echo 'start=2048, size=64MiB' | must sfdisk m1/disk
must mkfs.ext4 -qF -L old-root -E offset=1048576 m1/disk 64M
cp --sparse=always m1/disk disk.before
start_rescue m1

token=$(join_token client)
must steppe cluster token revoke "$token"
in_rescue m1 "a wrong token is refused" 'no disk was changed.*the join token' "$install -wipe -join $token /dev/vda"
token=$(join_token client)
in_rescue m1 "the disk's content is named, and not erased unasked" 'holds ext4 "old-root" of 64 MiB' \
  "$install -join $token /dev/vda"
in_rescue m1 "so is another signer's image" 'no disk was changed.*the image is refused' \
  "$install -key other.crt -wipe -join $token /dev/vda"
expect "the disk is untouched" qemu-img compare -U -f raw -F raw disk.before m1/disk

# The rescue kernel drives no card of QEMU's that the image lacks, so sysfs is made to show one.
in_rescue m1 "the card seems to be one of an extension" 'exit code 0' "/applets/mount -t tmpfs none /sys/class/net &&\
 cd /sys/class/net && mkdir eth0 && ln -s r6040 eth0/driver && echo pci:v000017F3d00006040sv0sd0bc02sc00i00 >eth0/modalias"
in_rescue m1 "one command installs" 'after the network' "$install -name m1 -wipe -join $token /dev/vda"
start_installed m1
joins m1
expect_text "it uses the card's extension" '^old-cards .* mounted' steppe machine extension list -node m1
expect_text "it has the rescue system's name server" "nameserver $gateway" \
  steppe machine debug -node m1 cat /etc/resolv.conf </dev/null
expect_text "its API needs a token" '^403$' status_without_token m1 machine/info
await has_no_join_log m1
ok "a member keeps no join log"
lacks "its first partition has no token" steppe1- on_esp m1 steppe.hcl
cut_power m1

# Under a BIOS, where the servers are out of reach at first.
start_rescue m2
in_rescue m2 "one command installs under a BIOS" 'is installed on /dev/vda' \
  "$install -name m2 -join $(join_token client) /dev/vda"
await is_off m2
expect_text "the log says that the disk has not been started" 'has not started' on_esp m2 EFI/steppe/join.log

cut_link s1
start_machine m2
needs=m2 reaches "the log says why the machine does not join" 'cannot join' on_esp m2 EFI/steppe/join.log
cut_power m2
start_rescue m2
in_rescue m2 "the rescue system reads it" 'cannot join' \
  'mkdir /esp && /applets/mount -r -t vfat /dev/vda1 /esp && head -n 20 /esp/EFI/steppe/join.log'
cut_power m2
lacks "it has no secret" 'steppe1-|maintenance: ' on_esp m2 EFI/steppe/join.log

restore_link s1
start_machine m2
joins m2
cut_power m2

# A new cluster. The image has no driver for the second disk.
start_rescue m3 -m 1024,slots=1,maxmem=4G -object memory-backend-file,id=pmem,share=on,mem-path=m3/pmem,size=128M \
  -device virtio-pmem-pci,memdev=pmem
in_rescue m3 "a disk without a driver is refused" 'no driver for the disk pmem0, which here uses virtio_pmem' \
  "$install -create /dev/pmem0"
in_rescue m3 "one command creates a cluster" "administrator's token" "$install -name m3 -create /dev/vda"
token=$(grep -Eao '^ +[0-9a-f-]{36}$' out | tr -d ' ')
start_installed m3
needs=m3 reaches "the printed token is its administrator's" '"Status": ?"ready"' \
  curl -sSk -m 20 -H "X-Nomad-Token: $token" "https://${address[m3]}:4646/v1/nodes"
expect_text "nobody else gets in" '^403$' status_without_token m3 nodes
await has_no_join_log m3
ok "a server keeps no join log"
end_test
