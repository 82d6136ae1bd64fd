#!/usr/bin/env bash
# Joining: a server logs an address that does not answer. A strict cluster takes only nodes that were introduced, by a
# token or by the servers' own key, and one that was purged stays out.
. "$(dirname "$0")/../lib/agent.sh"
. "$(dirname "$0")/../lib/cluster.sh"
for n in 1 2 3; do
  server_config $n
  sed -i 's/^server {/server {\n  client_introduction {\n    enforcement = "strict"\n  }/' "$work/server$n.hcl"
done

unreached() { grep "WARN.*a server to join is not reached.*$net.$1:" "$work/server1.log"; }
start server1
until_text "an address that does not answer is logged with the reason" 'refused' unreached 3
start server2
until_text "the second server is seen" '2 of 3 servers' cat "$work/server1.log"
start server3
until_text "the cluster has its keys" 'active' on 2 steppe operator root keyring list
expect_text "the address was logged once" '^1$' grep -c . <(unreached 3)

STEPPE_ADDR=http://$net.1:4646
absent() { ! steppe node status | grep "$1"; }
client_config 4
client_config 5
echo "server { encrypt = \"$cluster_key\" }" >>"$work/client5.hcl"
start client4
until_text "a node without a token is told what it needs" 'node intro create' cat "$work/client4.log"
start client5
until_text "one whose agent has the servers' key needs none" 'client-5.*ready' on 1 steppe node status
expect "the other one is not in" absent client-4
end TERM client4
token=$(on 3 steppe node intro create -node-name client-4 -t '{{.JWT}}')
NOMAD_CLIENT_INTRO_TOKEN=$token start client4
until_text "with a token it is" 'client-4.*ready' on 2 steppe node status
end TERM client4
start client4
until_text "from then on it needs none" 'ready' on 4 steppe node status
node=$(on 1 steppe operator api /v1/nodes | jq -r '.[] | select(.Name == "client-4").ID')
expect "it is purged" steppe operator api -X PUT "/v1/node/$node/purge"
until_text "and is out" 'the connection to the server ended' cat "$work/client4.log"
sleep 3
expect "and stays out" absent client-4
end_test
