#!/usr/bin/env bash
# (long) The dialogs of tokens, policies, namespaces, keys, profiles and nodes say what is so, and an edge node is set up.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/site_browser.sh
server_settings=$short_heartbeats
form_cluster s1 c2
in_browser access.js || bad "the dialogs of access"

must in_browser nodes.js token edge.token
client_settings='edge_ping_interval = "2s"' add_host c1
enroll c1 join "$(cat edge.token)"
await node_is c1 ready
expect_text "the browser's token makes an edge node of its pool" '^field true$' \
  query "node/$(node_id c1)" '"\(.NodePool) \(.Attributes["steppe.edge"])"'

close_node s1
keeper pinned "" "$(pinned_to c2)"
keeper free ""
await runs_on pinned c2
await runs_on free c2
open_node s1
expect "a drain says which job has no place, and where the other went" in_browser nodes.js drain

open_node c2
await runs_on pinned c2
expect_text "the command says so too" 'pinned.g.0. would be placed on no other node' \
  steppe node drain -enable -yes -detach "$(node_id c2)"
await query "node/$(node_id c2)" 'if .Drain then halt_error else . end'

power_off c1 c2
await node_is c2 down
await not node_is c1 ready
expect "a dead node is replaced without a move, and an absent one gets metadata" in_browser nodes.js away
power_on c1
until_text "which it has when it returns" '^10$' query "node/$(node_id c1)" .Meta.interval
end_test
