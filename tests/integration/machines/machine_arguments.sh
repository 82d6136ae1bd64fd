#!/usr/bin/env bash
# (long) (machines) A profile cannot take a guest's disk or card, and brings the console to its second serial port.
. /src/tests/integration/lib/site_settings.sh

flash m1
mkfifo m1/second.in
: >m1/second.out
start_machine m1 -serial "pipe:$work/m1/second"
reaches "the machine reports to the servers" ' m1 +ready' steppe rollout machines

write_profile 'boot { blacklist = ["virtio-blk"] }'
expect_text "the plan keeps the disk's driver" 'cures.hcl:8: m1 needs the module virtio_blk for its boot disk' profile plan cures.hcl
write_profile 'boot { blacklist = ["virtio_net"] }'
expect_text "and that of the only card" 'no connected network card left' profile apply cures.hcl

write_profile 'boot {
  arguments = { console = "ttyS1,115200" }
  blacklist = ["uas"]
}'
expect "another module may be blocked" profile apply cures.hcl
expect_text "the kernel passes the second port over" '^tty0 ttyS0$|^ttyS0 tty0$' inside m1 'cat /sys/class/tty/console/active'
expect_text "but the machine's messages are there" '^steppe: Steppe ' cat m1/second.out
expect_text "at the given speed" '^115200' inside m1 'stty -F /dev/ttyS1 speed'
printf 'help\n' >m1/second.in
until_text "and it takes commands there" 'reboot' cat m1/second.out

[ "$failures" = 0 ] || cat m1/second.out
end_test
