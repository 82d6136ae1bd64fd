#!/usr/bin/env bash
# A home that boots without servers starts only if the node with its standby copy has not taken over.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
use_cgroups
server_settings=$short_heartbeats form_cluster s1 c1 c2
close_node s1
close_node c2

keeper db "$(named_volume pg)" 'meta { steppe_standby_pause = "30s" }'
await runs_on db c1
open_node c2
await steppe job home copy db
echo 'client { reboot_wait = "1s" }' >c1/config/wait.hcl
starts_on() { on "$1" sh -c 'find /var/lib/steppe -name rows -not -path "*/.copies/*" -exec grep -c start {} +'; }

power_off s1 c1 c2
power_on c1
until_text "without its holder, the home says why it waits" 'node c2, which has its standby copy, does not answer' cat c1/agent.log
expect_text "and has not started" '^1$' starts_on c1
power_on c2
until_text "it starts once the holder confirms" '^2$' starts_on c1

power_on s1
await node_is c2 ready
power_off c1
await node_is c1 down
must steppe job home failover -yes db
await runs_on db c2
power_off s1
power_on c1
until_text "after a failover, the former home waits" 'node c2, which has its standby copy, may have taken over' cat c1/agent.log
expect_text "and has not started" '^2$' starts_on c1
end_test
