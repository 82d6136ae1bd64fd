#!/usr/bin/env bash
# (long) (host) The manual's commands for Consul's tools, Vault, Traefik and Prometheus work on a secure cluster.
# shellcheck disable=SC2034,SC2154 # the libraries read and set these variables
peers="consul vault traefik prometheus" images="busybox postgres traefik prometheus" harness=site
. "$(dirname "$0")/../lib/service_peers.sh"
. /src/tests/integration/lib/manual.sh
export VAULT_ADDR=http://$gateway:8200 VAULT_TOKEN=root
vault server -dev -dev-no-store-token -dev-root-token-id root -dev-listen-address "$gateway:8200" >vault.log 2>&1 &
disown
consul agent -dev -client "$gateway" -hcl 'disable_update_check = true' >consul.log 2>&1 &
disown
await vault kv put secret/db password=sesame
await consul kv put -http-addr "$gateway:8500" old/key kept
agent_settings=$(block secrets 'enabled = true' | sed "s,https://vault.example.org:8200,$VAULT_ADDR,") form_cluster s1

example reference-consul-api 'consul lock' blue ./backup.sh 'consul kv get shop/color'
example reference-consul-api 'kv export' 'old/key' OLD:8500 "$gateway:8500"

example secrets 'vault auth enable' Success SERVER "${address[s1]}"
block secrets 'vault {}' | sed 's/config { image.*/config {\nimage = "busybox:1"\nargs = ["env"]\n}/' >reader.hcl
must steppe job run -detach reader.hcl
until_text "a task reads Vault's secret" PASSWORD=sesame steppe log search -job part

example networking 'shop.nomad.hcl' 'from PostgreSQL' NODE "${address[s1]}"
example health 'prometheus.nomad.hcl' successful
end_test
