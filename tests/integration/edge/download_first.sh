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

release missing >missing.out 2>&1
expect_text "a missing artifact fails the deployment" 'Failed due to a download on node c1: .*404' cat missing.out
await deployed
image=nothing:1 release one >image.out 2>&1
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
end_test
