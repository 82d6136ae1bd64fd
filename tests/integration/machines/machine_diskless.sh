#!/usr/bin/env bash
# (long) (machines) A PXE guest leaves a used disk alone, takes a profile and a rollout without a disk, and becomes an edge node.
. /src/tests/integration/lib/site_profiles.sh
name=steppe-020000000102

must steppe machine poweroff -node m1
add_machine m2
echo "data without a signature" | dd of=m2/disk bs=1M seek=2 conv=notrunc status=none
written=$(stat -c %y m2/disk)
card=,bootindex=0 start_machine m2
reaches "it starts by PXE, and waits" 'steppe netboot approve [0-9A-Z-]{14}' console m2
expect_text "an approval of all needs their number" '1 are waiting, not 2' steppe netboot approve -all 2
must steppe netboot approve -all 1 -node-class diskless
reaches "it takes no disk with anything on it" 'stays diskless: /dev/vda is not blank' console m2
reaches "and joins" " $name +ready" steppe rollout machines
reaches "which puts it on the list" 'mac-02-00-00-00-01-02 +allowed' steppe netboot machines

write_profile "before_jobs = true" 17
mv web.hcl secret.hcl
grep -v '^file ' secret.hcl >web.hcl
expect_text "it needs no reboot for the agent's settings" " $name +restart" profile plan web.hcl
profile apply web.hcl >out 2>&1 || give_up "it takes the profile"
expect_text "it has the sysctl" '^17' swappiness_of $name

roll_out shares-next 0.1.1 'complete: 1 done' -node-class diskless
expect_text "a rollout has rebooted it into the new image" " $name +ready +0.1.1" steppe rollout machines
expect_text "once" '^2$' boots_of m2
expect_text "it has its profile again" " $name +current" profile status web
reaches "for which its new node has waited" 'waits for no profile any more' node_events $name
expect_text "without another rollout" '^2$' query rollouts length
reaches "with the extension" 'shares .*mounted' steppe machine extension list -node "$(node_id $name)"
pull_on_all pull
reaches "and the mirror" "^$name$" completed_on pull

printf 'profile "edge" {\n  rollout { soak = "1s" }\n}\nagent {\n  client { edge = true }\n}\n' >edge.hcl
profile apply edge.hcl >out 2>&1 || give_up "it takes a second profile"
expect_text "which makes it an edge node" '^true$' query "node/$(node_id $name)" '.Attributes["steppe.edge"]'

profile apply secret.hcl >out 2>&1 || give_up "it takes a secret"
expect_text "after which no rollout reboots it, since it would wait for an approval" 'diskless in a pool with secrets' \
  sh -c "$bin/steppe rollout plan -downgrade -node-class diskless 0.1.0 2>&1; true"
expect "nothing was written to its disk" test "$(stat -c %y m2/disk)" = "$written"
end_test
