#!/usr/bin/env bash
# (long) (machines) A machine of the previous release, with 512 MiB, upgrades, takes a profile, upgrades by a delta, and panics.
. /src/tests/integration/lib/site_images.sh
. /src/tests/integration/lib/previous_release.sh
old=$site_programs old_image=site_image
! find_previous_programs || old=$previous_programs old_image=previous_site_image
$old_image previous -var version=0.1.0 -var shares=true -disk 1GiB
site_image with-shares -var version=0.2.0 -var shares=true
site_image with-zram -var version=0.2.1 -var shares=true -var zram=true
site_image next -var version=0.1.1
. /src/tests/integration/lib/site_machines.sh
[ "$old" != "$site_programs" ] || echo "SKIPPED the start from the previous release: run tools/previous/build"

extensions() { steppe machine extension list -node m1 -json | jq -r 'map(select(.NeededBy | index("running")) | .Name + ":" + .State) | join(" ")'; }
received() { ip -s -j link show to-m1 | jq '.[0].stats64.tx.bytes'; }

# apply_profile EXTENSIONS
apply_profile() {
  cat >profile.hcl <<HCL
profile "all" {
  select { node_pool = ["default"] }
  rollout { soak = "1s" }
}
kernel { sysctl = { "kernel.unknown_nmi_panic" = 1 } }
extensions { use = [$1] }
HCL
  must steppe machine profile apply profile.hcl
}

program['s1']=$old/steppe
add_machine m1
start_from_stick m1 previous -m 512
form_cluster s1
install_machine m1 client '"Extensions": ["shares"]'
mkfifo m1/monitor.{in,out}
start_machine m1 -m 512 -monitor pipe:m1/monitor
joins m1
run_journal m1

roll_out with-shares 0.2.0 'complete: 1 done'
expect_text "the old server and machine take a new image and its extension" '^shares:mounted$' extensions
stop_agent_on s1
program['s1']=
start_agent_on s1
reaches "the upgraded server reaches the machine" '^Image += 0\.2\.0' steppe machine info -node m1
apply_profile '"shares"'
expect_text "it takes a profile" '1 current' steppe machine profile status all

must steppe image publish "$site_images"/next/*.efi
expect_text "an image without its extension is refused" 'm1: it would lose the extension shares' steppe rollout plan -downgrade 0.1.1

expect "the web UI uploads an image with extensions" on_machine_page upload "$site_images"/with-zram/{*.efi,*.extensions/*}
before=$(received)
roll_out with-zram 0.2.1 'complete: 1 done'
bytes=$(($(received) - before))
expect "the whole rollout sends it $bytes bytes" test $bytes -lt 1000000
expect_text "as a delta" 'fetched as a delta.*bytes=[0-9]{1,6}$' steppe machine logs -node m1 -n 2000
expect_text "without the extension that it does not use" '^shares:mounted zram:unused$' extensions
journal_grows m1 "its container has kept its data"

apply_profile '"shares", "zram"'
reaches "it fetches that one when the profile asks" '^shares:mounted zram:mounted$' extensions

echo nmi >m1/monitor.in
reaches "health names the cause of a panic" 'restarted at .* after a kernel panic: NMI' steppe health
reaches "and so does the machine" '^Last End += kernel panic: NMI' steppe machine info -node m1
end_test
