#!/usr/bin/env bash
# The hosts of lib/site.sh really lose power, link and address, and a client returns after each.
. "$(dirname "$0")/../lib/site.sh"
server_settings=$short_heartbeats form_cluster s1 c1
NOMAD_TOKEN='' expect_text "the cluster wants a token" 'Permission denied' api nodes

boot_id=$(on c1 cat /proc/sys/kernel/random/boot_id)
on c1 sh -c 'echo kept >/srv/synced; sync -f /srv; echo lost >/srv/unsynced'
power_off c1
power_on c1
expect_text "a power cut keeps what was synced" '^kept$' on c1 cat /srv/synced
expect "and loses the rest" not on c1 test -s /srv/unsynced
expect "the host has a new boot id" not on c1 grep -q "$boot_id" /proc/sys/kernel/random/boot_id
await steppe node meta read -node-id "$(node_id c1)"
await steppe node meta apply -node-id "$(node_id c1)" after=power

cut_link c1
await node_is c1 down
set_address c1 10.96.0.77
restore_link c1
await node_is c1 ready
expect_text "the client is back from its new address" '10\.96\.0\.77' on s1 ss -tn state established
end_test
