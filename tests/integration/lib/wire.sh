# wire_bytes INTERFACE [OPTION-OF-IP...]: the bytes of the IP packets that have passed it, in both directions.
wire_bytes() { ip "${@:2}" -s -j link show "$1" | jq '.[0].stats64 | .rx.bytes + .tx.bytes - 14 * (.rx.packets + .tx.packets)'; }
# link_of HOST JQ-FILTER: asks the node about its connection, through the servers.
link_of() { query "client/link?node_id=$(node_id "$1")" "$2"; }
