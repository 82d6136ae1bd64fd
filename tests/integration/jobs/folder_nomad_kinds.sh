#!/usr/bin/env bash
# (long) (host) The pools, volumes, logins and settings of a real Nomad are exported, and Steppe's export has the same.
peers=nomad harness=agent
. "$(dirname "$0")/../lib/service_peers.sh"
. /src/tests/integration/lib/folder.sh
mkdir disk
cat >nomad.hcl <<HCL
disable_update_check = true
ports { http = $((port + 1)) }
acl { enabled = true }
client {
  cpu_total_compute = 10000
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
    "driver.allowlist"     = "raw_exec"
  }
}
consul {
  server_auto_join = false
  client_auto_join = false
  auto_advertise   = false
}
HCL
nomad agent -dev -node one -data-dir "$work/nomad" -config nomad.hcl >nomad.log 2>&1 &
nomad_pid=$!
at_end() { kill "$nomad_pid" 2>/dev/null; }
old_address=http://127.0.0.1:$((port + 1)) old_token=
old() { NOMAD_ADDR=$old_address NOMAD_TOKEN=$old_token nomad "$@"; }
until_text "Nomad is up" '"SecretID"' old acl bootstrap -json || { tail nomad.log; exit 1; }
old_token=$(jq -r .SecretID "$work/out")
until_text "with its node" ' ready' old node status

capability=$'capability {\naccess_mode = "single-node-writer"\nattachment_mode = "file-system"\n}'
echo $'name = "shop"\nmeta { "a.b/floor" = "2" }\ncapabilities { disabled_task_drivers = ["java"] }' >shop.hcl
expect "it has a namespace" old namespace apply shop.hcl
expect "a pool" old node pool apply - <<<$'node_pool "gpu" {\nmeta { rack = "7" }\n}'
expect "a created volume" old volume create - <<<$'type = "host"\nname = "data"\nnamespace = "shop"\nplugin_id = "mkdir"\n'"$capability"
expect "a registered one" old volume register - <<HCL
type      = "host"
name      = "disk"
node_id   = "$(old node status -quiet)"
host_path = "$work/disk"
$capability
HCL
expect "a job's policy" old acl policy apply -namespace shop -job web web - <<<'node { policy = "read" }'
expect "an auth method" old acl auth-method create -name office -type OIDC -token-locality local -max-token-ttl 1h -config \
  "{\"OIDCDiscoveryURL\": \"$old_address\", \"OIDCClientID\": \"a\", \"OIDCClientSecret\": \"sesame\", \"ClockSkewLeeway\": \"9s\",
    \"AllowedRedirectURIs\": [\"http://localhost:4649/oidc/callback\"]}"
expect "a binding rule" old acl binding-rule create -auth-method office -bind-type policy -bind-name web
expect "and settings" old operator scheduler set-config -scheduler-algorithm spread

expect "they are exported" steppe cluster export -address "$old_address" -token "$old_token" first
no_match "without the secret" -r sesame first
expect "each has its file" ls first/{namespaces/shop,pools/gpu,volumes/shop.data,volumes/disk,policies/web}.hcl
expect_text "or its block" '^4$' grep -cE '^(scheduler|policy|auth_method|binding_rule) ' first/cluster.hcl
kill "$nomad_pid"
wait "$nomad_pid"

start_with_acls -dev -node one
expect "the secret is put" steppe var put -namespace steppe auth-method/office client_secret=sesame
expect "Steppe takes the folder" steppe cluster apply first
expect "without drift" steppe cluster plan first
expect "and is exported" steppe cluster export second
lacks "its export has each line" '^<|^Only in first' bash -c 'diff -r first second; true'
end_test
