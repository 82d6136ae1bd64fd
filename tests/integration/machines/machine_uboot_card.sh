#!/usr/bin/env bash
# (long) A card's own script under U-Boot: a good and a bad image with a power cut in each, overlays, and a free serial port.
# shellcheck disable=SC2034 # lib/site_boards.sh reads it
medium=pi.raw
. /src/tests/integration/lib/site_boards.sh

start_board
rolls_out_good_image
falls_back_from_bad_image

before=$(times_shown "$panics")
write_profile 'overlays = { spi = true }'
steppe machine profile apply board.hcl >applied 2>&1 && bad "a profile with a bad overlay fails"
expect_text "a bad overlay stops the kernel once" "^$((before + 1))\$" times_shown "$panics"
expect_text "the machine comes back, and the command names the overlay" 'did not come up with the overlays spi' cat applied
steppe rollout abort >/dev/null 2>&1

write_profile 'overlays = { i2c = true }
arguments = { console = "screen" }'
expect "a profile with a good overlay passes its trial" steppe machine profile apply board.hcl
expect_text "the kernel has found the overlay's device" 'armv8' inside 'ls /sys/bus/event_source/devices'
expect_text "the serial port is no console" '^tty0$' inside 'cat /sys/class/tty/console/active'
inside 'head -n 2 /dev/ttyAMA0' >received &
until_text "a program gets what the port receives" '^latitude' eval 'echo latitude >m1/keys; cat received'
expect_text "and the machine has not answered it" '^0$' eval "console m1 | tac | sed '/^Starting kernel/q' | grep -aEc 'steppe: |help'; true"

cycle_power
reaches "the overlay is kept" 'armv8' inside 'ls /sys/bus/event_source/devices'
expect_text "and the serial port has stayed silent" '^0$' eval "console m1 | tac | sed '/^Starting kernel/q' | grep -ac '^steppe: '; true"
end_test
