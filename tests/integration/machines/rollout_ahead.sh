#!/usr/bin/env bash
# (long) A guest writes its idle slot before its turn. After a power cut it starts its old image, and it upgrades in its turn.
. /src/tests/integration/lib/site_images.sh
site_image first -var version=0.1.0 -disk 1GiB
site_image next -var version=0.1.1
. /src/tests/integration/lib/site_machines.sh

form_cluster s1
for machine in m1 m2; do add_guest $machine; done
for machine in m1 m2; do
  reaches "$machine reports its image" " $machine +ready +0\.1\.0 +[0-9a-f]+ +no " steppe rollout machines
done
state_of() { query rollout/latest ".Nodes[] | select(.Name == \"$1\").State"; }
written='^steppe-0\.1\.0\.efi:good steppe-0\.1\.1\.efi\.part:leftover$'

must steppe image publish "$site_images/next/steppe-0.1.1-amd64.efi"
expect_text "the plan names the server" 'Other Nodes += 0 up to date, 0 not selected, 1 not machines' \
  steppe rollout plan 0.1.1
must steppe rollout start -detach -soak 1s -servers-only 0.1.1

# The first turn stands still while its machine is off.
reaches "m1 has its turn" '^(rebooting|trial)$' state_of m1
cut_power m1
reaches "m2 has written its idle slot" 'is written, and is not started' steppe machine logs -n 500 -node m2
expect_text "which is not armed" "$written" slots_of m2
expect_text "while it takes work" '^eligible$' query "node/$(node_id m2)" .SchedulingEligibility
expect_text "status has the time left" 'Time Left += about [0-9]+m' steppe rollout status

cut_power m2
: >m2/console
start_machine m2
reaches "after a power cut it starts its old image" 'version 0\.1\.[01] runs from' console m2
no_match "and not the written one" -a 'version 0\.1\.1 runs' m2/console
needs=m2 reaches "it writes the slot again" "$written" slots_of m2
expect_text "and still waits for its turn" '^pending$' state_of m2

start_machine m1
reaches "the rollout comes to an end" '^Status += (complete|paused|failed)' steppe rollout status
expect_text "with both machines" '^Status += complete: 2 done' steppe rollout status
expect_text "m2 runs the image, and has its way back" '^steppe-0\.1\.1\.efi:good steppe-0\.1\.0\.efi:good$' slots_of m2
end_test
