#!/usr/bin/env bash
# (long) (machines) Three machines, installed from USB under UEFI and a BIOS: a good and a bad rollout, a power cut, and PXE.
. /src/tests/integration/lib/site_images.sh
site_image first -var version=0.1.0 -disk 1GiB
site_image next -var version=0.1.1

# The kernel panics when this init exits.
broken=$site_images/broken-programs
mkdir -p "$broken"
cp "$site_programs"/steppe{,-node,-executor} "$broken"
echo 'int main(void) { return 1; }' | clang-19 -x c -static -o "$broken/steppe-init" - || exit 1
programs=$broken site_image broken -var version=0.1.2
. /src/tests/integration/lib/site_machines.sh
export STEPPE_VM_DEADLINE=${STEPPE_VM_DEADLINE:-1800}

versions() { query machines 'map(select(.Name | startswith("m")).Report.Version) | join(" ")'; }
voters() { query operator/raft/configuration '[.Servers[] | select(.Voter)] | length'; }

form_cluster s1
firmware['m2']=bios
for machine in m1:client m2:server m3:server; do
  name=${machine%:*}
  add_machine "$name"
  start_from_stick "$name" first
  install_machine "$name" "${machine#*:}"
  start_machine "$name"
done
for machine in m1 m2 m3; do
  joins $machine
  run_journal $machine
done
reaches "two of them are servers beside the host" '^3$' voters

roll_out next 0.1.1 'complete: 3 done' -max-unavailable 2
expect_text "all run the new image" '^0.1.1 0.1.1 0.1.1$' versions
for machine in m1 m2 m3; do journal_grows $machine "$machine has kept its data"; done

roll_out broken 0.1.2 'paused'
expect_text "the client has fallen back, and the servers are untouched" '^Nodes += 2 pending, 1 reverted' steppe rollout status
expect_text "after three tries" '^3$' grep -ac '\] Kernel panic - not syncing' m1/console
expect_text "all run what they ran" '^0.1.1 0.1.1 0.1.1$' versions
must steppe rollout abort
journal_grows m1 "its container is back, with its data"

cut_power m2
start_machine m2
journal_grows m2 "after a power cut, a server's container has its data"
reaches "and the cluster can lose a server again" '^1$' query operator/autopilot/health .FailureTolerance

must steppe netboot enable -network 10.96.0.0/24 0.1.1
add_machine m4
card=,bootindex=0 start_machine m4
reaches "a blank machine starts by PXE, and waits" 'steppe netboot approve [0-9A-Z-]{14}' console m4
expect_text "it is no node yet" '^4$' query nodes length
must steppe netboot approve -name m4 "$(console m4 | sed -n 's/.*steppe netboot approve \([0-9A-Z-]*\).*/\1/p' | tail -n 1)"
joins m4
expect_text "the cluster has issued its certificate" '^m4 +client' steppe cluster member list
end_test
