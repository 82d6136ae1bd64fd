#!/usr/bin/env bash
# (long) (machines) Under Secure Boot, a machine installs itself encrypted, joins by a token, and keeps its data in a rollout.
. /src/tests/integration/lib/site_images.sh
tpm_tools=/cache/stand-ins/tpm
/src/tools/stand_ins/debian.py $tpm_tools swtpm cryptsetup-bin || exit 1
site_image locked-first -var version=0.1.0 -var encryption=on -disk 1GiB
site_image locked-next -var version=0.1.1 -var encryption=on
. /src/tests/integration/lib/site_machines.sh
. /src/tests/integration/lib/tpm.sh
export STEPPE_VM_DEADLINE=${STEPPE_VM_DEADLINE:-1800}

form_cluster s1
firmware['m1']=secure
add_machine m1
start_from_stick m1 locked-first
reaches "the firmware takes the stick's keys" 'Secure Boot keys successfully enrolled' console m1
await is_off m1

start_tpm "$work/tpm"
start_from_stick m1 locked-first "${tpm[@]}"
install_machine m1 client '"Encrypt": true'

start_tpm "$work/tpm"
start_machine m1 "${tpm[@]}"
joins m1
expect_text "Secure Boot is on" 'Secure boot enabled' steppe machine dmesg -node m1 -n 5000
for partition in state data; do expect_text "$partition is encrypted" "/$partition is on /dev/vda.*encrypted" console m1; done
run_journal m1

roll_out locked-next 0.1.1 'complete: 1 done'
journal_grows m1 "the next image unlocks the data"

cut_power m1
occurrences() { tar -cSf - m1/disk | grep -caF -- "$1"; }
expect_text "a search of the disk finds the boot loader" '^[1-9]' occurrences systemd-boot
expect_text "but not the container's data" '^0$' occurrences "${boots[m1]%% *}"
expect_text "nor the join token" '^0$' occurrences steppe1-client-
end_test
