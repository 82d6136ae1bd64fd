#!/usr/bin/env bash
# `format = true` formats a blank disk. It names what any other disk holds, and leaves that as it is.
tools=/cache/stand-ins/disk-tools
[ $$ = 1 ] || /src/tools/stand_ins/debian.py $tools lvm2 cryptsetup-bin exfatprogs ntfs-3g || exit 1
. "$(dirname "$0")/../lib/site.sh"
tool() { LD_LIBRARY_PATH=$tools/usr/lib/x86_64-linux-gnu must "$tools/usr/sbin/$1" "${@:2}"; }
sign() { must /src/tests/integration/programs/disk_signature.py "$1" "$2.img"; }

declare -A device holds=([raid]=linux_raid_member [lvm]=LVM2_member [luks]=crypto_LUKS [zfs]=zfs_member [vmfs]=VMFS_volume_member
  [exfat]=exfat [ntfs]=ntfs [mirror]='linux_raid_member and ext4' [table]=gpt [noise]='unknown data')
for name in blank "${!holds[@]}"; do truncate -s 64M "$name.img"; done

for name in raid zfs vmfs; do sign $name $name; done
must mkfs.ext4 -q mirror.img 60M
sign raid mirror
tool cryptsetup luksFormat -q --disable-locks --pbkdf pbkdf2 --pbkdf-force-iterations 1000 luks.img - <<<password
tool mkfs.exfat exfat.img
tool mkntfs -FQ ntfs.img
must sfdisk table.img <<<'label: gpt'
must dd if=/dev/zero of=table.img bs=1M count=1 conv=notrunc # Only the table's second copy is left.
must dd of=noise.img conv=notrunc <<<'encrypted without a header'

client_settings=
for name in blank "${!holds[@]}"; do
  device[$name]=$(losetup -f --show "$name.img")
  # shellcheck disable=SC2034 # the open descriptor keeps the device until the script ends
  exec {held}<"${device[$name]}"
  losetup -d "${device[$name]}"
  # A kernel that mounts exFAT or NTFS must not write to it.
  client_settings+=$(printf '\nmount "%s" {\n device = "%s"\n format = true\n options = ["ro"]\n}' "$name" "${device[$name]}")
done
LVM_SYSTEM_DIR=$work/lvm tool lvm pvcreate --nolocking --devices "${device[lvm]}" "${device[lvm]}"
checksums() { for name in "${!holds[@]}"; do cksum "${device[$name]}"; done; }
checksums >before

form_cluster s1
until_text "a blank disk is formatted and mounted" ' mounted: .*mount=blank' cat s1/agent.log
for name in "${!holds[@]}"; do
  until_text "$name is named" "${device[$name]}( holds | holds=)${holds[$name]}(,|\$)" cat s1/agent.log
done
expect "no other disk has changed" diff before <(checksums)
end_test
