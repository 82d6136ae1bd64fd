#!/usr/bin/env bash
# (long) Commands, `cluster join` and the agent take the proxy when a firewall or a captive portal answers on the direct way.
. "$(dirname "$0")/../lib/mobile.sh"
agent_settings='cluster { mdns = false }'
form_cluster s1
start_carrier
add_host c1
plug_into_carrier
tunnels() { grep -c 'Request.*CONNECT' proxy.log; }
command_on_c1() { NOMAD_ADDR=https://10.96.0.1:443 steppe_on c1 "$@"; }

for obstacle in resets silent portal; do
  obstruct $obstacle
  expect_text "$obstacle: a command gets through" 's1 .*ready' with_proxy command_on_c1 node status

  if agent_on c1 >/dev/null; then stop_agent_on c1; fi
  on c1 sh -c "rm -rf /var/lib/steppe/* $work/c1/config/*"
  expect_text "$obstacle: a host joins" "$obstacle" with_proxy steppe_on c1 cluster join -config-dir "$work/c1/config" \
    -data-dir /var/lib/steppe -name $obstacle "$(web_token client)"
  await node_is $obstacle ready
done

proxy_url=http://device:wrong@$gateway:3128 expect_text "an error names the fault of each way" \
  'certificate.*through HTTPS_PROXY: the proxy refuses' with_proxy command_on_c1 node status
proxy_url=socks5://$gateway:1080 expect_text "a SOCKS proxy is named" 'SOCKS proxies are not supported' \
  with_proxy command_on_c1 node status

stop_agent_on c1
must on_router nft flush chain ip carrier in
before=$(tunnels)
expect_text "an open direct way is taken" 's1 .*ready' with_proxy command_on_c1 node status
expect_text "and needs no tunnel" "^$before$" tunnels
end_test
