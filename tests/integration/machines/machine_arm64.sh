#!/usr/bin/env bash
# (long) (machines) An arm64 machine with this checkout's programs installs itself, joins by a token, and runs a job.
. /src/tests/integration/lib/site_images.sh
[ $$ = 1 ] || /src/tests/integration/online /src/tools/sdk/arm64 build || exit 1
programs=/src/build/arm64/bin site_image arm64 -var version=0.1.0 -var arch=arm64 -disk 1GiB
. /src/tests/integration/lib/site_machines.sh
export STEPPE_VM_DEADLINE=${STEPPE_VM_DEADLINE:-1800}

firmware['m1']=arm64
add_machine m1
start_from_stick m1 arm64
form_cluster s1
install_machine m1 client

start_machine m1
joins m1
expect_text "it is an arm64 node" '^arm64$' query "node/$(node_id m1)" '.Attributes["cpu.arch"]'

must steppe node eligibility -disable "$(node_id s1)"
must steppe job run -detach -var word=hello /src/tests/vm/script.nomad.hcl
reaches "it runs a job" '^script hello on m1' steppe alloc logs -job script
end_test
