#!/usr/bin/env bash
# (long) (machines) A machine with a large disk gets XFS, keeps, grows and repairs it, and takes no image that cannot mount it.
# It has IPMI, and the web UI operates it.
. /src/tests/integration/lib/site_images.sh
site_image raid-full -var version=0.1.0 -var drivers=full -var raid=true -disk 1GiB
site_image minimal -var version=0.1.1
. /src/tests/integration/lib/site_machines.sh
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/site_damage.sh

form_cluster s1
machine_disk_size=16G add_machine m1
start_from_stick m1 raid-full
install_machine m1 client "\"RegistryMirror\": \"http://$gateway:5000\""
start_machine m1 -device ipmi-bmc-sim,id=bmc -device isa-ipmi-kcs,bmc=bmc
joins m1
expect_text "the drivers of its management controller have loaded" '^/dev/ipmi0' steppe machine debug -node m1 ls /dev/ipmi0 </dev/null
expect_text "its data partition has XFS" '/data is on /dev/vda3 \(created, XFS\)' console m1
run_journal m1

until_text "the job's volume is copied to a host" 'Copied .* to node s1' steppe job home copy "$(query jobs '.[0].ID')"
expect_text "an image without XFS is refused" 'on XFS, which version 0.1.1 cannot mount' \
  steppe machine stage -node m1 "$site_images"/minimal/steppe-0.1.1-amd64.efi

cut_power m1
truncate -s 20G "$work/m1/disk"
start_machine m1
journal_grows m1 "after a power cut the volume has its data"
expect_text "and the file system has grown with its disk" '/dev/vda3 grew from' console m1

# A small directory lies in its inode, so more names are added to give it a block.
must steppe machine debug -node m1 sh -c 'cd /data/volumes && for n in $(seq 40); do : >a-file-with-a-long-name-$n; done' </dev/null
switch_off m1
expect "the directory's block is erased" python3 - m1/disk "$(partition_offset m1 STEPPE-DATA)" <<'PY'
import os, sys
disk, at, erased = os.open(sys.argv[1], os.O_RDWR), int(sys.argv[2]), 0
while at < os.fstat(disk).st_size - 4096:
    at = os.lseek(disk, at, os.SEEK_DATA) // 4096 * 4096
    block = os.pread(disk, 4096, at)
    if block.startswith(b"XDB3") and b"a-file-with-a-long-name" in block:
        erased += os.pwrite(disk, bytes(4096), at)
    at += 4096
assert erased
PY

start_machine m1
repairs_data m1 'put back under their names: /data/volumes/'

keeper pulled '' "$(pinned_to m1)"
reaches "an image comes from the mirror that was named at set-up" '^m1$' live pulled NodeName

expect "the web UI configures it, and powers it off" on_machine_page operate m1
await is_off m1
end_test
