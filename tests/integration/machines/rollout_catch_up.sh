#!/usr/bin/env bash
# (long) A guest that joins after a rollout gets its image and its share of a service, and stays where its owner takes it back.
. /src/tests/integration/lib/site_images.sh
site_image first -var version=0.1.0 -disk 1GiB
site_image next -var version=0.1.1
. /src/tests/integration/lib/site_machines.sh
. /src/tests/integration/lib/probed_service.sh

form_cluster s1
add_guest m1
pack_container_image
probed_shutdown_delay=8s run_probed_service 3 $'load = "journal.image"\nimage = "journal:1"' \
  "artifact { source = \"http://$gateway:8000/journal.image\" }"
reaches "a service of three is deployed" successful query job/web/deployment .Status
reaches "a machine reports its image" ' m1 +ready +0\.1\.0 +[0-9a-f]+ +no ' steppe rollout machines

start_probes
roll_out next 0.1.1 'complete: 1 done'
expect_text "the rollout ends with a rebalance" 'Rebalance complete: 1 done' steppe cluster rebalance -status

add_guest m2
reaches "a machine from the older image catches up" '^complete complete$' query rollouts 'map(.Status) | join(" ")'
expect_text "and runs the cluster's image" '^Image += 0\.1\.1' steppe machine info -node m2
expect_text "its rollout ends with a rebalance too" 'Rebalance complete: 1 done' steppe cluster rebalance -status
expect_text "three instances are on three nodes" '^m1 m2 s1$' probed_nodes
stop_probes 2

must steppe job stop -detach web
must steppe machine revert -node m2
must steppe machine reboot -node m2
reaches "health names a machine that was taken back" 'Machine m2 runs 0.1.0.*taken back' query conditions '.Conditions[].Cause'
expect_text "a catch-up leaves it there" 'm2 stays on 0.1.0' steppe rollout catch-up
sleep 20 # The leader looks for machines that are behind every 15 s.
expect_text "and the cluster starts none" '^2$' query rollouts length
end_test
