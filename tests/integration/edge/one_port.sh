#!/usr/bin/env bash
# A client joins, renews and works through the API's port alone: directly, and on 443 behind NAT and a proxy.
. "$(dirname "$0")/../lib/mobile.sh"
. /src/tests/integration/lib/site_jobs.sh
agent_settings='cluster { mdns = false }'
form_cluster s1
must steppe node eligibility -disable "$(node_id s1)"
must on s1 nft 'add table inet f; add chain inet f i { type filter hook input priority 0; }
  add rule inet f i iifname eth0 tcp dport { 4647, 4648 } reject with tcp reset'
start_carrier
join_as() { steppe_on "$1" cluster join -config-dir "$work/$1/config" -data-dir /var/lib/steppe -name "$1" "$2"; }

add_host c1
plug_into_carrier
must on_router nft insert rule ip carrier pass oifname wan tcp dport != 3128 reject with tcp reset
token=$(web_token client)
proxy_url=http://device:wrong@$gateway:3128 expect_text "a wrong password is the proxy's refusal" \
  'HTTPS_PROXY: the proxy refuses' with_proxy join_as c1 "$token"
NO_PROXY=10.96.0.0/24 expect_text "NO_PROXY keeps the proxy out" 'no server of the token' with_proxy join_as c1 "$token"
expect_text "join names the way" "works through the API's port, by HTTPS_PROXY" with_proxy join_as c1 "$token"
await node_is c1 ready
expect_text "the agent has found it too" '^proxy 10.96.0.1:443$' link_of c1 '"\(.Way) \(.Address)"'

submit app docker "$(container 'sleep 1000')"
await runs_on app c1
expect_text "exec takes the same way" '^42$' in_task app 'expr 6 \* 7'
must api cluster/ca/rotate -f -X PUT -d '{}'
until_text "so does a renewal" 'certificate renewed' cat c1/agent.log
expect "the log has no password" not grep -q device:secret c1/agent.log

add_host c2
expect_text "a server still needs its ports" 'RPC port at 10.96.0.1:4647' join_as c2 "$(join_token server)"
expect_text "a client needs no proxy" "works through the API's port\." join_as c2 "$(join_token client)"
until_text "and connects directly" '^api port$' link_of c2 .Way

stop_agent_on s1
start_agent_on s1
until_text "the first returns after the server's restart" '^true$' link_of c1 '.Connections > 1'

# This agent trusts any server, and has no certificate of the cluster.
printf 'data_dir = "/var/lib/steppe"\nclient {\nenabled = true\nservers = ["10.96.0.1:4646"]\n}\n' >plain.hcl
add_host c3
cp plain.hcl c3/config/
start_agent_on c3
until_text "the API's port still demands a certificate" 'the peer refuses our certificate' cat c3/agent.log
end_test
