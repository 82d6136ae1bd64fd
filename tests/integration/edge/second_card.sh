#!/usr/bin/env bash
# (long) A second card of one image, with its host name and join token, does not take the place of a device that is switched off.
. /src/tests/integration/lib/site.sh
server_settings=$short_heartbeats
form_cluster s1
shared=$(steppe cluster token create -role client -edge -uses 100 2>/dev/null | grep -oE '[^ "]{60,}' | head -n 1)

client_settings=$'enabled = true\nedge_ping_interval = "2s"'
server_settings=
agent_settings="name = \"sensor\"
data_dir = \"/var/lib/steppe\"
cluster {
  enabled    = true
  mdns       = false
  join_token = \"$shared\"
}"

add_host c1
start_agent_on c1
await node_is sensor ready
first=$(node_id sensor)
power_off c1
await not node_is sensor ready

add_host c2
start_agent_on c2
until_text "the second card gets a name with a suffix" ' sensor-[0-9a-f]{4} .* ready' steppe node status
power_on c1
until_text "the first device returns as the node that it was" '^ready$' query "node/$first" .Status
expect_text "both are members" '^2$' query cluster/members 'map(select(.Name | startswith("sensor"))) | length'
end_test
