#!/usr/bin/env bash
# (long) (machines) An encrypted guest's screen and console: the stick left in, a lost quorum and token, a reset, and a restore.
. /src/tests/integration/lib/site_images.sh
site_image rescue -var encryption=on -disk 1GiB
/src/tools/stand_ins/debian.py /cache/stand-ins/tpm swtpm cryptsetup-bin || exit 1
. /src/tests/integration/lib/site_machines.sh
. /src/tests/integration/lib/tpm.sh
. /src/tests/integration/lib/typing.sh

# switch_on COMMAND...: starts m1 with a screen, a TPM and an empty console.
switch_on() {
  : >m1/console
  start_tpm "$work/tpm"
  # shellcheck disable=SC2154 # start_tpm sets it
  "$@" "${tpm[@]}" -device VGA -monitor pipe:m1/monitor
}
monitor() { echo "$*" >m1/monitor.in; }

# Prints the text in the VGA card's memory, where each character is followed by its colour. SHOTS names a folder for
# screenshots.
screen() {
  rm -f text
  monitor 'pmemsave 0xb8000 4000 "text"'
  await test -s text
  python3 -c 'print(" ".join(open("text", encoding="latin-1").read()[::2].split()))'
}
shot() { [ -z "${SHOTS:-}" ] || monitor "screendump $SHOTS/$1.png -f png"; }

# presses TEXT PATTERN: types a line on the keyboard, and waits for the screen's answer.
presses() {
  local key
  for key in $(fold -w 1 <<<"${1//-/}") ret; do
    monitor "sendkey $key 20"
    sleep 0.15
  done
  reaches "the screen answers \"$2\"" "$2" screen
}

form_cluster s1 s2
firmware['m1']=bios
add_machine m1
mkfifo m1/monitor.in
touch m1/monitor.out
echo 'size=64MiB' | sfdisk --quiet m1/disk
must mkfs.ext4 -qF -L Photos -E offset=1048576 m1/disk 64M

switch_on start_from_stick m1 rescue
reaches "a blank machine's screen has its address and code" 'Set up at https://10.96.0.21:4646 Code [A-Z0-9-]{11}' screen
shot blank
reaches "the page lists what a DOS table holds" '"Label":"Photos","Kind":"ext4"' ask_setup m1 setup/hardware
install_machine m1 server '"Erase": true, "Encrypt": true'
disk_key=$(jq -r .RecoveryKey out)

switch_on start_machine m1
joins m1
run_journal m1
must steppe var put shop password=kept
reaches "there are three voters" '^1$' query operator/autopilot/health .FailureTolerance
reaches "the screen has the UI and the cluster" 'https://10.96.0.21:4646/ui/ .*reaches 3 of 3 servers' screen
shot running

power_off s1 s2
talk_to m1
NOMAD_TOKEN=
reaches "with two servers destroyed, it says what to do" 'there is no quorum' screen
presses recover 'recovery key'
presses "$disk_key" 's2 at 10.96.0.2:4647, which does not answer'
shot recover
presses m1 'reaches 1 of 1 servers, leader m1'

types m1 token 'recovery key'
answers "a wrong recovery key gets no token" m1 "$(tr 0-9 1-90 <<<"$disk_key")" 'that is not the recovery key'
types m1 token 'recovery key'
answers "the right one does" m1 "$disk_key" 'Earlier tokens'
NOMAD_TOKEN=$(shown_token)
expect "the serial line has not echoed the key" not grep -aq "$disk_key" m1/console

reaches "the cluster has its job" '^m1$' live journal-m1 NodeName
expect_text "its volume" '^m1 ready$' query 'volumes?type=host' '.[] | .Name + " " + .State'
expect_text "and its secrets" '^kept$' query var/shop .Items.password
must steppe cluster member remove -yes s1
must steppe cluster member remove -yes s2
must steppe operator snapshot save backup.snap
cluster_key=$(steppe machine debug steppe operator root keyring recovery-key /state/agent </dev/null)

cut_power m1
switch_on start_machine m1
journal_grows m1 "after a power cut, the job runs on the volume's data"

types m1 reset 'recovery key'
types m1 "$disk_key" "this machine's name"
types m1 m1 'reset on the console'
reaches "after a reset the machine is blank" 'maintenance mode: no configuration' console m1

cut_power m1
switch_on start_from_stick m1 rescue
reaches "with the stick left in, the screen says so" 'Steppe is installed on /dev/vda: remove the stick' screen
shot stick
reaches "as does the serial line" 'Steppe is installed on /dev/vda' console m1
reaches "and the page" '"InstalledOn":"/dev/vda"' ask_setup m1 setup/hardware

must ask_setup m1 setup/snapshot -fT backup.snap
must ask_setup m1 setup -fX PUT -d "{\"Name\": \"m1\", \"Disk\": \"vda\", \"Erase\": true, \"SnapshotKey\": \"$cluster_key\"}"
reaches "it is installed again, with a snapshot" '"installed".*is restored' ask_setup m1 setup
NOMAD_TOKEN=$(jq -r .Token out)
cut_power m1
switch_on start_machine m1
reaches "and starts as the restored cluster" '^kept$' query var/shop .Items.password
end_test
