#!/usr/bin/env bash
# A node whose disk is read-only, missing or full says so, takes no work, and can still give its data away.
. "$(dirname "$0")/../lib/site.sh"
disk_size=1G
client_settings='mount "pv" { device = "/dev/shm/pv" }' form_cluster s1
join_hosts c1 c2

# The loop device ends with its mount.
must mkfs.ext4 -qF pv.img 64M
mkdir pv.mount
must mount -o loop pv.img pv.mount
ln -s "$(losetup -j pv.img -nO NAME)" /dev/shm/pv
await on s1 test -d /var/lib/steppe/client/host_volumes_mounted
must umount pv.mount

# keeper NAME: a job with a named volume.
keeper() {
  steppe job run -detach - <<HCL
job "$1" {
  group "g" {
    task "t" {
      driver = "docker"
      config {
        image = "busybox"
        args  = ["sh", "-c", "trap exit TERM INT; sleep 9999 & wait"]
        mount {
          source = "$1"
          target = "/data"
        }
      }
      resources { memory = 64 }
    }
  }
}
HCL
}
eligibility() { must steppe node eligibility "-$1" "$(node_id "$2")"; }
drain() { timeout 120 "$bin/steppe" node drain -enable -yes -move-data "$(node_id "$1")"; }

eligibility disable s1
eligibility disable c2
must keeper db
await runs_on db c1
must in_task db 'echo precious >/data/rows; sync'

must on c1 mount -o remount,abort /var/lib
until_text "a disk that takes no writes is a condition" 'no new work: the disk of /var/lib/steppe.* has become read-only' steppe health
expect_text "which advises the drain" 'node drain -enable -move-data' steppe health
must keeper web
until_text "a new job is not placed there" "node's disk does not answer or has failed" steppe job status web
must steppe job stop -purge -detach web

eligibility enable c2
expect "the data leaves the read-only disk" drain c1
expect "and the job runs on the other node" runs_on db c2
expect_text "with its rows" '^precious$' in_task db 'cat /data/rows'

# The holder is outside the volume, so that the move need not carry it.
on c2 sh -c 'cd /srv; for size in 512M 256M 128M 64M 32M 16M 8M 4M 2M 1M; do fallocate -l $size $size; done
  cat /dev/zero >rest; sync; i=0; while echo x >$((i += 1)); do :; done; sync' 2>/dev/null
eligibility enable s1
expect "the data leaves a full disk" drain c2
expect_text "with its rows" '^precious$' in_task db 'cat /data/rows'
expect "and the old copy's record is on that disk" on c2 grep -rq moved /var/lib/steppe/client/host_volumes_copies

pv=/var/lib/steppe/host_volumes/mounts/pv
must on s1 mount -o remount,abort $pv
until_text "a volume's disk that takes no writes is a condition" 'Volume pv cannot be written: .* read-only' steppe health
rm /dev/shm/pv
must on s1 umount $pv
until_text "and one that is gone" 'Volume pv cannot be written: its disk was mounted before' steppe health

must mkfs.ext4 -qF second 64M
must on s1 mount -o loop second /var/lib/steppe/host_volumes
await on s1 grep -q host_volumes /var/lib/steppe/client/other_disks
must on s1 umount -l /var/lib/steppe/host_volumes
until_text "a disk that the agent had and lacks is a condition" 'host_volumes was on is not mounted' steppe health
end_test
