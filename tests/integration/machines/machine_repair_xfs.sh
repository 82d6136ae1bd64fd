#!/usr/bin/env bash
# (long) A server with IPMI has a damaged directory in its XFS. Health says so, and one command repairs it.
. /src/tests/integration/lib/site_images.sh
site_image raid-full -var version=0.1.0 -var drivers=full -var raid=true -disk 1GiB
. /src/tests/integration/lib/site_machines.sh
. /src/tests/integration/lib/site_damage.sh
form_cluster s1

machine_disk_size=16G add_flashed m1 raid-full
start_machine m1 -device ipmi-bmc-sim,id=bmc -device isa-ipmi-kcs,bmc=bmc
configure_flashed m1
expect_text "the drivers of its management controller have loaded" '^/dev/ipmi0' steppe machine debug -node m1 ls /dev/ipmi0 </dev/null
run_journal m1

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
end_test
