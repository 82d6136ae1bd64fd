#!/usr/bin/env bash
# (long) (machines) A blank guest installs itself by PXE, and waits for its mirror. One profile then changes three guests, and a bad one stops at the first.
. /src/tests/integration/lib/site_profiles.sh

answers() { curl -fsS --connect-timeout 3 -m 30 "http://${address[$1]}:8080/"; }
probe() {
  while sleep 0.5; do answers m1 || answers m3 || answers m2 || echo silence; done >probe.log 2>/dev/null
}

start_flashed m2
add_machine m3
card=,bootindex=2 start_machine m3
reaches "m2 reports to the servers" ' m2 +ready' steppe rollout machines
must steppe machine poweroff -node m2
reaches "m2 is off" ' m2 +down' steppe rollout machines

pack_container_image
must steppe job run -detach /src/tests/vm/answering.nomad.hcl
reaches "a blank machine starts by PXE, and waits" 'steppe netboot approve [0-9A-Z-]{14}' console m3
cat >racked.hcl <<HCL
profile "racked" {
  before_jobs = true
  select { node_class = ["racked"] }
  rollout { soak = "1s" }
}
$(mirror_setting)
HCL
must profile apply racked.hcl
must steppe netboot approve -name m3 -node-class racked "$(query netboot/machines '.Waiting[0].Code')"
reaches "after one approval it joins, and takes no jobs" ' m3 .*it takes no jobs yet' profile status racked
expect_text "which its node's status explains" 'ineligible \(.*profile\)' steppe node status "$(node_id m3)"
reaches "then it runs a job of its pool" hello answers m3
expect_text "by which time it has its profile" 'mirrors_only = true +# profile racked' steppe machine config get -node m3 -origins
expect_text "from its own disk" '^steppe-0.1.0.efi:good$' slots_of m3
reaches "the job is healthy on two machines" '^successful$' query job/answering/deployment .Status

probe &
prober=$!
write_profile 'image = "0.1.1"' 17
expect_text "the plan says who reboots" '^Machines += 3 reboot$' profile plan web.hcl
expect_text "and what a machine overrides" ' m1 .*overrides kernel.sysctl."vm.dirty_ratio"' profile plan web.hcl
must steppe cluster export folder
expect "an export has network boot" grep -q '^netboot {' folder/cluster.hcl
expect "and its plan is empty" steppe cluster plan folder
cp web.hcl folder/profiles
expect_text "a folder's plan says who reboots too" 'reboots 3 machines' steppe cluster plan folder
profile apply web.hcl >out 2>&1 || give_up "one apply brings the image and the settings"
expect_text "the status says who is behind, and why" ' m2 +behind +it is offline' profile status web
expect_text "image and settings have cost one reboot" '^2$' boots_of m1

start_machine m2
reaches "the machine that was off catches up" '^Machines += 3 current$' profile status web
kill $prober
expect_text "the job has answered all $(wc -l <probe.log) probes" '^hello$' echo "$(sort -u probe.log | xargs)"

pull_on_all pull
for machine in m1 m2 m3; do
  expect_text "$machine has the sysctl" '^17' swappiness_of $machine
  expect_text "and the extension" 'shares .*mounted' steppe machine extension list -node $machine
done
reaches "all three pull through the mirror" '^m1 m2 m3$' completed_on pull

steppe machine config get -node m1 -origins >origins
expect_text "a value names its profile" '"vm.swappiness" = 17 +# profile web$' cat origins
expect_text "the machine's own value wins" '"vm.dirty_ratio" = 33 +# /efi/steppe.hcl$' cat origins
expect "secrets are hidden" not grep -E 'open-sesame|steppe1-' origins
expect_text "the machine has the secret" open-sesame steppe machine debug -node m1 cat /etc/steppe/secret </dev/null

trial=30s write_profile 'image = "0.1.1"' 18
echo 'network { dhcp_on_others = false }' >>web.hcl
expect "a profile that cuts the network fails" not profile apply web.hcl
expect_text "on its canary" 'failed: m1: .*reached no server' profile status web
expect_text "which has reverted" '^17' swappiness_of m1
expect_text "it has reached no other machine" '^Nodes += 1 reverted, 2 skipped$' steppe rollout status
expect_text "and is not the target" '^Target += version 1 \(version 2 failed\)$' profile status web
reaches "health reports it" 'profile web has failed' steppe health

cat >cut.hcl <<'HCL'
profile "cut" {
  select { node_class = ["racked"] }
  rollout {
    soak  = "1s"
    trial = "30s"
  }
}
network { dhcp_on_others = false }
HCL
expect "the web UI applies such a profile, and follows its trial" env STEPPE_ADDR="$NOMAD_ADDR" \
  NODE_EXTRA_CA_CERTS="$NOMAD_CACERT" node /src/agent/ui/tests/profile_trial.js cut.hcl m3 "reached no server" updating
reaches "its machine is back" ' m3 +ready' steppe rollout machines
end_test
