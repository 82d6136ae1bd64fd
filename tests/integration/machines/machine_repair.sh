#!/usr/bin/env bash
# (long) (machines) A guest reports a failing NVMe drive and a degraded mirror. Its damaged /data and /state are repaired.
. /src/tests/integration/lib/site_images.sh
site_image raid-full -var version=0.1.0 -var drivers=full -var raid=true -disk 1GiB
. /src/tests/integration/lib/site_machines.sh
. /src/tests/integration/lib/site_damage.sh
form_cluster s1

# Its configuration is on /state alone, as after the set-up page.
add_flashed m1 raid-full
truncate -s 64M m1/{nvme,sata,a,b,c}
parts=(-monitor "unix:$work/m1/monitor,server,nowait"
  -drive "if=none,id=nvme,format=raw,file=m1/nvme" -device "nvme,id=nvme,serial=NVME-1,drive=nvme"
  -drive "if=none,id=sata,format=raw,file=m1/sata" -device "ide-hd,serial=SATA-1,drive=sata" -device "virtio-scsi-pci,id=scsi")
for disk in a b c; do
  parts+=(-drive "if=none,id=$disk,format=raw,file=m1/$disk" -device "scsi-hd,bus=scsi.0,id=disk-$disk,serial=SCSI-$disk,drive=$disk")
done
start_machine m1 "${parts[@]}"
configure_flashed m1
run_journal m1

on_m1() { steppe machine debug -node m1 sh -c "$1" </dev/null; }
path_of() { steppe machine disks -node m1 -json | jq -r ".Disks[] | select(.Serial == \"$1\") | \"/dev/\" + .Name"; }

expect_text "NVMe reports wear and temperature" 'NVME-1 .* ok +0% +50 C' steppe machine disks -node m1
expect_text "SATA its health and temperature" 'SATA-1 .* ok .* [0-9]+ C' steppe machine disks -node m1
expect "a mirror is made" on_m1 "mdadm --create /dev/md0 --quiet --run --level 1 --raid-devices 2 --assume-clean $(path_of SCSI-a) $(path_of SCSI-b)"

# The inspection that finds the drive's warning also sees the whole mirror.
ask_qemu m1 'qom-set /machine/peripheral/nvme smart_critical_warning 4'
reaches "a failing drive is named by its serial number" 'NVME-1\) reports that it is no longer reliable' steppe health
ask_qemu m1 'device_del disk-b'
on_m1 'dd if=/dev/zero of=/dev/md0 bs=4096 count=16 conv=fsync' >/dev/null 2>&1
reaches "and so is the disk that the mirror has lost" 'md0 lacks 1 of its 2 disks: .*SCSI-b' steppe health

ask_qemu m1 'qom-set /machine/peripheral/nvme smart_critical_warning 0'
expect "another disk is added" on_m1 "mdadm /dev/md0 --add $(path_of SCSI-c)"
reaches "which ends the array's condition" '^false$' condition array-degraded 'node m1'
reaches "that of the drive ends with its warning" '^false$' condition drive-failing 'node m1'

node=$(node_id m1)
zap() {
  local file_system
  file_system="m1/disk?offset=$(partition_offset m1 "$1")"
  must debugfs -w -R "zap_block -f $2 -p 0 0" "$file_system"
  must debugfs -w -R 'ssv state 2' "$file_system"
}

switch_off m1
zap STEPPE-DATA /alloc
zap STEPPE-DATA /volumes
start_machine m1
repairs_data m1 'put back under their names: .*/data/volumes/'

switch_off m1
zap STEPPE-STATE /agent
waited=$(console m1 | grep -c 'maintenance: code')
start_machine m1
reaches "a machine with a damaged /state says so" 'state partition /dev/vda2 is damaged; type here: repair' console m1
echo repair >m1/keys
reaches "the console asks for its name" "type this machine's name" console m1
expect "it has offered no installation" test "$(console m1 | grep -c 'maintenance: code')" = "$waited"
expect "and its set-up page is closed" not curl -sk -m 20 "https://${address[m1]}:4646/"

console m1 | sed -n "s/.*type this machine's name, \(.*\)\./\1/p" >m1/keys
reaches "the repair says what it has done" 'put back under their names: /state/agent/' console m1
journal_grows m1 "the job returns with its data"
expect_text "on the node that the machine was" "^$node$" node_id m1
end_test
