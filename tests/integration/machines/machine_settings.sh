#!/usr/bin/env bash
# (long) (machines) A profile gives two guests the usual cures for hardware. Arguments that make the kernel panic revert.
. /src/tests/integration/lib/site_settings.sh

# m1 has UEFI, an Intel card and a second disk behind UAS. m2 has a BIOS.
firmware['m2']=bios
flash m1
flash m2
truncate -s 16M m1/usb-disk
start_machine m1 -netdev hubport,id=intel,hubid=1 -device e1000e,netdev=intel,romfile= \
  -drive if=none,id=usb,format=raw,file=m1/usb-disk -device qemu-xhci -device usb-uas,id=uas -device scsi-hd,bus=uas.0,drive=usb
start_machine m2

# Prints "DRIVER:TSO" for each card, by the ioctl ETHTOOL_GTSO.
cat >offloads.c <<'C'
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
int main(void) {
  int fd = socket(AF_INET, SOCK_DGRAM, 0);
  for (struct if_nameindex* link = if_nameindex(); link->if_name; ++link) {
    struct ethtool_drvinfo driver = {ETHTOOL_GDRVINFO};
    struct ethtool_value tso = {ETHTOOL_GTSO};
    struct ifreq request = {.ifr_data = (char*)&driver};
    strcpy(request.ifr_name, link->if_name);
    if (ioctl(fd, SIOCETHTOOL, &request) != 0) continue;
    request.ifr_data = (char*)&tso;
    if (ioctl(fd, SIOCETHTOOL, &request) == 0) printf("%s:%u\n", driver.driver, tso.data);
  }
}
C
must clang-19 -static -O1 -s -o www/offloads offloads.c
offloads_of() { inside "$1" "cd /var && wget -qO offloads http://$gateway:8000/offloads && chmod +x offloads && ./offloads"; }

for machine in m1 m2; do
  reaches "$machine reports to the servers" " $machine +ready" steppe rollout machines
  expect_text "its medium has set an argument" '^pcie_aspm=off$' own_arguments $machine
  expect_text "for its first boot" '^1$' boots_of $machine
done
expect_text "uas has taken the disk" '^uas ' inside m1 'cat /proc/modules'
expect_text "the Intel card offloads segmentation" '^e1000e:1' offloads_of m1

cures='hardware {
  transparent_hugepages = "never"
  cpu_governor          = "performance"
  sysfs                 = { "block/vd*/queue/read_ahead_kb" = 512 }
  card "all" { offloads = { tso = false } }
  zram { size = "25%" }
}'
write_profile "$cures"'
boot {
  arguments = { pci = "noaer", "usb_storage.delay_use" = 3 }
  blacklist = ["uas"]
}' 'max_unavailable = "2"'
expect_text "the plan has a reboot" 'm1 +reboot' profile plan cures.hcl
expect "the profile rolls out" profile apply cures.hcl

good='modprobe.blacklist=uas pci=noaer pcie_aspm=off usb_storage.delay_use=3'
for machine in m1 m2; do
  expect_text "$machine has the kernel arguments" "^$good$" own_arguments $machine
  expect_text "after one reboot" '^2$' boots_of $machine
  expect_text "the offload" '^virtio_net:0' offloads_of $machine
  expect_text "zram" '^/dev/zram[0-9]+ .*[[:space:]]2[0-9]{5}' inside $machine 'cat /proc/swaps'
  expect_text "and the values in sysfs" '\[never\] 512' \
    inside $machine 'echo $(cat /sys/kernel/mm/transparent_hugepage/enabled /sys/block/vda/queue/read_ahead_kb)'
done
expect_text "the Intel card no longer offloads" '^e1000e:0' offloads_of m1
expect_text "uas is not loaded" '^0$' inside m1 'grep -c "^uas " /proc/modules'
expect_text "an early module has its parameter" '^3$' inside m1 'cat /sys/module/usb_storage/parameters/delay_use'
expect_text "a setting for a device that it lacks is noted" 'scaling_governor: this machine has no such file' \
  steppe machine info -node m1
until_text "also beside the machine in the profile's status" 'm1 +current .*no such file' steppe machine profile status cures
cp cures.hcl good.hcl

sed 's/read_ahead_kb" = 512/scheduler" = "fastest"/' good.hcl >cures.hcl
expect_text "a value that the kernel refuses fails the trial" 'the kernel refuses "fastest"' profile apply cures.hcl

# These huge pages leave the kernel too little memory to unpack its initrd.
sed 's/pci = "noaer"/hugepages = 436/' good.hcl >cures.hcl
expect_text "an argument that stops the boot fails its version" 'did not come up with the kernel arguments "hugepages=436' \
  profile apply cures.hcl
expect_text "the canary has panicked" 'Kernel panic' console m1
expect_text "and has its former arguments again" "^$good$" own_arguments m1
expect_text "the other machine has not rebooted" '^2$' boots_of m2
until_text "both are current" '2 current' profile status cures

sed 's/pcie_aspm = "off"/mem = "96M"/' m2/steppe.hcl >own.hcl
expect_text "a machine's own document sets arguments too" 'a reboot is needed for: boot' steppe machine config apply -node m2 own.hcl
must steppe machine reboot -node m2
reaches "under a BIOS they revert likewise" '^Configuration += reverted: .*mem=96M' steppe machine info -node m2
expect_text "after GRUB has found too little memory" 'initrd is too big' console m2
expect_text "to the former ones" "^$good$" own_arguments m2

[ "$failures" = 0 ] || for machine in m1 m2; do console $machine | tail -n 60; done
end_test
