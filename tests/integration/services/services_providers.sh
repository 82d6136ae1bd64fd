#!/usr/bin/env bash
# (long) (host) A job with real Consul and real Vault ends as it does with Nomad; outages of both; servers found through Consul.
# shellcheck disable=SC2016 # templates and tasks expand these
peers="nomad consul vault"
. "$(dirname "$0")/../lib/service_peers.sh"
need_consul_for_jobs
export VAULT_ADDR=http://127.0.0.1:8200 STEPPE_TEST_TRIES=600
start_consul 8500 8600
vault server -dev -dev-no-store-token -dev-root-token-id root -log-level warn >"$work/vault.log" 2>&1 &
started+=($!)
# to_vault PATH [JSON]: curl starts far quicker than the vault program.
to_vault() { curl -s -H 'X-Vault-Token: root' ${2:+-d "$2"} "$VAULT_ADDR/v1/$1"; }
until_text "Vault is up" '"secret/"' to_vault sys/mounts || exit 1
{
  to_vault sys/mounts/pki '{"type":"pki"}'
  to_vault sys/mounts/old '{"type":"kv"}'
  to_vault sys/auth/jwt-nomad '{"type":"jwt"}'
  to_vault pki/root/generate/internal '{"common_name":"test root","key_type":"ec"}'
  to_vault pki/roles/web '{"allow_any_name":true,"key_type":"ec"}'
  to_vault old/db '{"word":"first-version"}'
  to_vault sys/policy/jobs '{"policy":"path \"*\" { capabilities = [\"read\", \"update\"] }"}'
} >/dev/null
trust_agent() {
  to_vault auth/jwt-nomad/config "{\"jwks_url\":\"$STEPPE_ADDR/.well-known/jwks.json\",\"jwt_supported_algs\":[\"RS256\",\"EdDSA\"],\"default_role\":\"jobs\"}"
  to_vault auth/jwt-nomad/role/jobs '{"role_type":"jwt","bound_audiences":["vault.io"],"user_claim":"/nomad_job_id","user_claim_json_pointer":true,
    "token_type":"service","token_policies":["jobs"],"token_period":"10s"}'
  to_vault secret/data/db '{"data":{"password":"sesame","port":5432}}' >/dev/null
}
consul kv put app/word from-consul >/dev/null

cat >"$work/agent.hcl" <<HCL
disable_update_check = true
name      = "node"
bind_addr = "127.0.0.1"
ports { http = $port }
advertise {
  http = "127.0.0.1"
  rpc  = "127.0.0.1"
  serf = "127.0.0.1"
}
server {
  enabled          = true
  bootstrap_expect = 1
}
client {
  enabled           = true
  network_interface = "up0"
  cpu_total_compute = 100000
  options           = { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean" }
}
plugin "raw_exec" {
  config { enabled = true }
}
consul { address = "127.0.0.1:8500" }
vault {
  enabled = true
  address = "$VAULT_ADDR"
  default_identity {
    aud = ["vault.io"]
    ttl = "1h"
  }
}
HCL
cat >"$work/app.hcl" <<'HCL'
job "app" {
  group "g" {
    network {
      port "http" { static = 8080 }
    }
    service {
      name = "app"
      port = "http"
      tags = ["blue", "${NOMAD_JOB_NAME}"]
      meta { team = "shop" }
      weights { passing = 3 }
      check {
        type     = "http"
        path     = "/out"
        interval = "1s"
        timeout  = "5s"
      }
      check {
        name     = "script"
        type     = "script"
        task     = "t"
        command  = "/bin/true"
        interval = "1s"
        timeout  = "5s"
      }
    }
    update { min_healthy_time = "1s" }
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "echo $VAULT_TOKEN >local/token; exec busybox httpd -f -p 8080 -h local"]
      }
      vault { policies = ["old-style"] }
      template {
        data        = <<-T
          {{ with secret "secret/data/db" }}{{ .Data.data.password }}:{{ .Data.data.port }}{{ end }} {{ with secret "old/db" }}{{ .Data.word }}{{ end }}
          {{ key "app/word" }} {{ range service "app" }}{{ .Address }}:{{ .Port }} {{ .Tags }} {{ .Status }}{{ end }}
        T
        destination = "local/out"
        change_mode = "noop"
      }
      template {
        data        = "{{ with secret \"pki/issue/web\" \"common_name=app.example.org\" \"ttl=1h\" }}{{ .Data.certificate }}{{ end }}"
        destination = "local/cert.pem"
      }
    }
  }
}
HCL
page() { get "http://$node_ip:8080/$1"; }
token_state() { curl -s -H "X-Vault-Token: $1" "$VAULT_ADDR/v1/auth/token/lookup-self" | jq -c '.data.policies // "revoked"'; }
# run_app NAME: writes what comes of the job to $work/NAME.seen.
run_app() {
  trust_agent
  expect "$1 accepts a job that names policies" steppe job run -detach "$work/app.hcl"
  until_text "$1 deploys the job" successful deployment_of app || { events_of app; exit 1; }
  until_text "and its template sees its own service" passing page out
  token=$(page token)
  {
    page out
    page cert.pem | openssl x509 -noout -subject -issuer
    token_state "$token"
    get "$consul_api/v1/health/service/app" |
      jq -S '.[] | {service: (.Service | {ID, Service, Tags, Address, Port, Meta, Weights}), checks: ([.Checks[] | {Name, Status, Type}] | sort)}'
    dig +short app.service.consul SRV
  } | sed "s/$(alloc_of app)/ALLOC/" >"$work/$1.seen"
}
stop_app() {
  steppe job stop -detach app >/dev/null
  until_text "$1 withdraws the service" '^\[\]$' get "$consul_api/v1/catalog/service/app"
  until_text "and the task ends" '^complete$' status_of app
}

nomad agent -config "$work/agent.hcl" -data-dir "$work/nomad" >"$work/nomad.log" 2>&1 &
agent_pid=$!
until_text "Nomad is up" ready steppe node status || { tail "$work/nomad.log"; exit 1; }
run_app Nomad; stop_app Nomad; stop_agent

start_agent -config "$work/agent.hcl" -data-dir "$data"
expect_text "node status names the catalogue" '^Service Catalog += consul' steppe node status -self
expect_text "policies get a warning" 'policies of its Vault block are ignored' steppe job validate "$work/app.hcl"
run_app Steppe
expect "both end alike" diff "$work/Nomad.seen" "$work/Steppe.seen"
expect_text "with the secret" '^sesame:5432 first-version' cat "$work/Steppe.seen"
expect_text "and the certificate" 'subject=CN ?= ?app.example.org' cat "$work/Steppe.seen"

driver=raw_exec job short 'command = "sleep"
  args = ["1000"]' 'vault {}
secret "db" {
  provider = "vault"
  path     = "secret/data/db"
}
env { WORD = "${secret.db.password}" }
template {
  data        = "{{ with pkiCert \"pki/issue/web\" \"common_name=short\" \"ttl=6s\" }}{{ .Cert }}{{ end }}"
  destination = "local/cert.pem"
  splay       = "0s"
}'
until_text "a certificate is replaced before it ends, with change_mode" 'Template with change_mode restart' events_of short
until_text "a secret block reads Vault" '^sesame$' inside short printenv WORD
steppe job stop -detach short >/dev/null

kill_agent; start_agent -config "$work/agent.hcl" -data-dir "$data"
sleep 12
expect_text "the token outlives its period and the agent" jobs token_state "$token"
expect_text "the task was left alone" '^0$' jq '.[0].TaskStates.t.Restarts' <(allocs_of app)

kill "$consul_pid"; wait "$consul_pid"
to_vault sys/seal '{}'
driver=raw_exec job delayed 'command = "true"' 'vault {}'
until_text "a sealed Vault delays a start" 'Waiting: Vault answers 503.*sealed' events_of delayed
expect_text "without Consul the catalogue does not flip" '^Service Catalog += consul' steppe node status -self
expect_text "and the running task keeps its files" '^from-consul .*passing' page out
to_vault sys/unseal "{\"key\":\"$(sed -n 's/^Unseal Key: //p' "$work/vault.log")\"}" >/dev/null
until_text "the start follows the unsealing" '^complete$' status_of delayed
start_consul 8500 8600
until_text "a Consul that has lost the service gets it again" '^1$' healthy_instances app
token=$(page token)
stop_app Steppe
until_text "the token is revoked" revoked token_state "$token"
stop_agent

for n in 1 2 3 4; do
  role='server { enabled = true }'$'\n''server { bootstrap_expect = 3 }'
  [ $n -lt 4 ] || role='client { enabled = true }'
  printf 'name = "a%s"\nbind_addr = "127.0.1.%s"\ndata_dir = "%s"\n%s\nconsul { address = "127.0.0.1:8500" }\n' $n $n "$work/a$n" "$role" >"$work/a$n.hcl"
  "$bin/steppe" agent -config "$work/a$n.hcl" >>"$work/agent.log" 2>&1 &
  started+=($!)
done
STEPPE_ADDR=http://127.0.1.1:4646 until_text "three servers and a client find each other through Consul" ' a4 .* ready' steppe node status
end_test
