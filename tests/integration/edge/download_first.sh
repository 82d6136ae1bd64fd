#!/usr/bin/env bash
# A service works until its next version is on the node, also across a power cut, and outlives a download that fails.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/releases.sh
server_settings='heartbeat_grace = "10m"'
form_cluster s1 c1
close_node s1
publish one
must release one
first=$(live app ID)

short=$'healthy_deadline = "4s"\nprogress_deadline = "5s"'
deadlines=$short release missing >missing.out 2>&1
expect_text "a missing artifact fails the deployment at its progress_deadline" 'Failed due to a download on node c1: .*404' cat missing.out
await deployed
deadlines=$short image=nothing:1 release one >image.out 2>&1
expect_text "so does a missing image" 'Failed due to a download on node c1: .*nothing:1' cat image.out
await deployed
expect "the first allocation has run all along" test "$(live app ID) $(starts)" = "$first one"

# The web server waits at a FIFO, as for a slow link.
mkfifo files/two
expect_text "a plan shows the update as ever" '1 create/destroy update' steppe job plan <(job_of two)
must release two -detach
until_text "the status names the download" 'c1, allocation .*downloading' steppe job status app
power_off c1
power_on c1
until_text "the old version returns after a power cut" '^one one$' starts

stop_agent_on c1
rm files/two
publish two
start_agent_on c1
until_text "the new version starts once it is there" '^one one two$' starts
expect_text "it was fetched once" '^1$' grep -c 'GET /two.* 200' files.log
await deployed

failed_often() { [ "$(grep -c 'GET /late.* 404' files.log)" -gt 3 ]; }
must release late -detach
until_text "the status says why a node keeps trying" 'c1, allocation .*keeps trying for up to 10m.*404' steppe job status app
await failed_often
until_text "and so does health" 'download-failing.*node c1.*404' query 'conditions?pending=true' '.Conditions[] | .Kind + .Cause'
publish late
until_text "a version whose artifact comes late starts by itself" ' two late$' starts
await deployed

reverts=false deadlines=$short
expect_text "a download fails without a revert" 'Failed due to a download' release again
publish again
must release again -detach
until_text "running the same job again tries again" ' late again$' starts
expect_text "its new version differs in nothing" '^None$' query 'job/app/versions?diffs=true' '.Diffs[0].Type'
end_test
