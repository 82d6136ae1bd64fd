#!/usr/bin/env bash
# (long) (machines) Redfish switches a guest with Secure Boot. It takes signed arguments, and a rollout cycles it out of a hang.
. /src/tests/integration/lib/redfish.sh
. /src/tests/integration/lib/site_settings.sh

firmware['m1']=secure
flash m1
mkfifo m1/monitor.{in,out}
{
  echo '#!/bin/bash'
  declare -p work firmware qemu_pid
  declare -f board_of start_machine
  echo "start_machine m1 -no-shutdown -monitor pipe:$work/m1/monitor; echo \${qemu_pid[m1]} >$work/m1/pid"
} >m1/start
chmod +x m1/start
start_controller m1
resets() { xargs <m1/resets; }
boot_id() { steppe machine info -node m1 -json | jq -r .BootID; }
boot_after() { boot_id | grep -vxF "$1"; }

sorted_arguments() { own_arguments m1 | xargs -n 1 | LC_ALL=C sort | xargs; }

# sign FILE: adds the owner's signature to it.
sign() {
  "$bin/steppe-image" sign-arguments "$1" -sign "$image_key" >signature || bad "the arguments are signed"
  sed -i '/^boot {/r signature' "$1"
}

# The owner edits the medium by hand.
sed -i 's/^boot {.*/boot {\n  arguments = { pcie_aspm = "off", nosmt = true }\n}/' m1/steppe.hcl
sign m1/steppe.hcl
must mcopy -o -i m1/disk@@1M m1/steppe.hcl ::

must steppe machine power set m1 -redfish "$controller" -user admin -password-file - <<<open-sesame
expect_text "the controller powers the machine on" 'switches it on' steppe machine poweron m1
qemu_pid['m1']=$(cat m1/pid)
reaches "it boots and joins" ' m1 +ready' steppe rollout machines
expect_text "with Secure Boot" 'Secure boot enabled' steppe machine dmesg -node m1 -n 2000
expect_text "it has rebooted by itself for the edited medium" 'rebooting: .*for its kernel arguments' console m1
expect_text "and has those arguments" '^nosmt pcie_aspm=off$' sorted_arguments

write_profile $'boot {\n  arguments = { pci = "noaer" }\n}'
expect_text "unsigned arguments are refused before any reboot" 'no signature covers the kernel arguments "pci=noaer"' \
  profile apply cures.hcl
sign cures.hcl
expect "signed ones roll out" profile apply cures.hcl
expect_text "and are in force" '^nosmt pci=noaer pcie_aspm=off$' sorted_arguments

# With all memory in huge pages, the kernel either waits for ever or panics. The guest is halted after a panic, which
# would restart it.
{
  until grep -aq 'Kernel panic' m1/console; do sleep 0.2; done
  echo stop >m1/monitor.in
} &
disown
write_profile $'boot {\n  arguments = { hugepages = 100000 }\n}' $'power_cycle = true\n    lease_deadline = "4m"'
sign cures.hcl
expect_text "a hang reverts when the rollout cycles the power" 'did not come up with the kernel arguments "hugepages=100000' \
  profile apply cures.hcl
expect_text "which it has done once" '^On ForceOff On$' resets
expect_text "the former arguments are back" '^nosmt pci=noaer pcie_aspm=off$' sorted_arguments

before=$(boot_id)
expect_text "the owner cycles it" 'switches it off and on' steppe machine powercycle m1
reaches "and it starts anew" '^[0-9a-f-]{36}$' boot_after "$before"

# QEMU's clock wakes no guest that is off, so the script reads the clock's register B, whose bit 0x20 enables the alarm.
cat m1/monitor.out >monitor.log &
disown
ask_monitor() { printf '%s\n' "$@" >m1/monitor.in; sleep 1; tail -n 3 monitor.log; }
must steppe machine power remove m1
expect_text "without a controller it gives itself a cold start" "its clock's alarm" steppe machine powercycle m1
reaches "it powers off" 'paused \(shutdown\)' ask_monitor 'info status'
expect_text "with its alarm set" 'portb.0x0071. = 0x[2367].' ask_monitor 'o /b 0x70 0x0b' 'i /b 0x71'

[ "$failures" = 0 ] || console m1 | tail -n 80
end_test
