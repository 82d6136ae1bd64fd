# Sourced by vault.sh and vault_real.sh, which have started a Vault on port 8200 that logs to $work/vault.log.
# shellcheck shell=bash disable=SC2016,SC2154 # templates and tasks expand these; lib/agent.sh sets work
vault_api=http://127.0.0.1:8200/v1
term=10  # seconds, of tokens and leases

# as_token TOKEN PATH [JSON]
as_token() { curl -sS -m 30 -H "X-Vault-Token: $1" ${3:+-d "$3"} "$vault_api/$2"; }
as_root() { as_token root "$@"; }
token_state() { as_token "$1" auth/token/lookup-self | jq -c '.errors // (.data | [.display_name, .policies])'; }
lease_state() { as_root sys/leases/lookup "{\"lease_id\":\"$1\"}" | jq -r '.errors[0] // "valid \(.data.id)"'; }
task_file() { cat "$data/alloc/$(alloc_of "$1")/t/$2"; }
lease_of() { task_file "$1" local/lease | cut -d' ' -f1; }
# vault_job ID VAULT-KEYS [TASK]: a task that prints its token and $WORD, and stays.
vault_job() {
  driver=raw_exec job "$1" 'command = "/bin/sh"
    args = ["-c", "echo token $VAULT_TOKEN word $WORD; exec sleep 1000"]' "vault {
      $2
    }
    ${3:-}"
}

until_text "Vault is up" '"path":"secret/"' as_root sys/internal/ui/mounts/secret/db || { tail "$work/vault.log"; exit 1; }
configure
cat >>"$work/agent.hcl" <<'HCL'
plugin "raw_exec" {
  config { enabled = true }
}
vault {
  enabled = true
  address = "http://127.0.0.1:8200"
}
HCL
start_node
# role NAME AUDIENCE
role() {
  as_root "auth/jwt-nomad/role/$1" '{"role_type":"jwt","bound_audiences":["'"$2"'"],"user_claim":"/nomad_job_id",
    "user_claim_json_pointer":true,"token_type":"service","token_policies":["jobs"],"token_period":'$term'}'
}
{
  as_root sys/policy/jobs '{"policy":"path \"*\" { capabilities = [\"read\"] }"}'
  as_root sys/auth/jwt-nomad '{"type":"jwt"}'
  as_root auth/jwt-nomad/config "{\"jwks_url\":\"$STEPPE_ADDR/.well-known/jwks.json\",\"default_role\":\"jobs\"}"
  role jobs vault.io
  role foreign example.org
  as_root sys/mounts/old '{"type":"kv"}'
  as_root old/db '{"word":"first-version"}'
  as_root secret/data/db '{"data":{"password":"sesame","port":5432}}'
  as_root sys/mounts/rabbitmq '{"type":"rabbitmq"}'
  as_root rabbitmq/config/connection '{"connection_uri":"http://127.0.0.1:15672","username":"u","password":"p","verify_connection":false}'
  as_root rabbitmq/config/lease "{\"ttl\":$term,\"max_ttl\":3600}"
  as_root rabbitmq/roles/app '{"tags":"management"}'
} >"$work/setup" 2>&1
no_match "Vault is configured" '"errors"\|^curl' "$work/setup"
until_text "the node reports Vault's version" '^vault.version += [0-9]' steppe node status -self -verbose

vault_job app '' 'secret "db" {
  provider = "vault"
  path     = "secret/data/db"
}
env { WORD = "${secret.db.password}" }
template {
  data        = <<-T
    {{ with secret "secret/db" }}{{ .Data.data.password }}:{{ .Data.data.port }}{{ end }} {{ with secret "old/db" }}{{ .Data.word }}{{ end }}
  T
  destination = "local/out"
}
template {
  data        = "{{ with secret \"rabbitmq/creds/app\" }}{{ .LeaseID }} {{ .Data.username }}{{ end }}"
  destination = "local/lease"
  splay       = "0s"
}'
prints "a task starts with a token and the value of a secret block" app '^token hvs\.[^ ]+ word sesame$'
token=$(task_file app secrets/vault_token) lease=$(lease_of app)
expect_text "the token file has the same token" "^token $token " log_of app
expect_text "it is of the job's identity and the default role" '^\["jwt-nomad-app",\["default","jobs"\]\]$' token_state "$token"
expect_text "a template reads both versions of KV" '^sesame:5432 first-version$' task_file app local/out
expect_text "and leased credentials" '^valid rabbitmq/creds/app/' lease_state "$lease"

# These two are issued after the task's, for the same term, and are not renewed. What outlives them has been renewed.
vault_job expiring 'allow_token_expiration = true'
prints "a task starts whose token may expire" expiring '^token hvs\.'
unrenewed_lease=$(as_root rabbitmq/creds/app | jq -r .lease_id)
expect_text "a lease that nobody renews starts valid" '^valid ' lease_state "$unrenewed_lease"

vault_job unknown 'role = "nobody"'
vault_job foreign 'role = "foreign"'
fails "an unknown role fails the task" unknown 'Vault answers 400.*role "nobody" could not be found'
fails "so does a role for another audience" foreign 'Vault answers 400.*invalid audience'

until_text "the token that is not renewed expires" 'permission denied' token_state "$(task_file expiring secrets/vault_token)"
until_text "and so does the lease" '^invalid lease$' lease_state "$unrenewed_lease"
expect_text "the task's token has been renewed" jwt-nomad-app token_state "$token"
expect_text "its lease has been renewed" '^valid ' lease_state "$lease"
expect_text "and the task was left alone" '^0$' jq '.[0].TaskStates.t.Restarts' <(allocs_of app)
[ "$failures" = 0 ] || exit

as_token "$token" auth/token/revoke-self '{}'
until_text "a revoked token is replaced, with change_mode" 'Vault: new Vault token acquired' events_of app
token=$(task_file app secrets/vault_token)
expect_text "the new one is valid" jwt-nomad-app token_state "$token"
prints "the restarted task has it" app "^token $token "
current_lease_state() { lease_state "$(lease_of app)"; }
until_text "the lease that ended with the old token" '^invalid lease$' lease_state "$lease"
until_text "is replaced too" '^valid ' current_lease_state
steppe job stop -detach app >/dev/null
until_text "the task is stopped" '^complete$' status_of app
# Five tries take less than the half term that a renewed token has left, so expiry does not pass for revocation.
STEPPE_TEST_TRIES=5 until_text "and its token is revoked" 'permission denied' token_state "$token"
no_match "no token or secret is in the agent's log" -E 'hvs\.|sesame' "$work/agent.log"

as_root old/brief '{"rate":1.50,"ttl":1}'
vault_job brief '' "$(template '{{ with secret "old//brief" }}{{ .Data.rate }}{{ end }}')"
until_text "a path may have a doubled slash" '^1\.5' rendered brief
as_root old/brief '{"rate":12345678901234567890123}'
until_text "a secret is read again after its ttl, and a number keeps its digits" '^12345678901234567890123$' rendered brief

as_root sys/seal '{}'
vault_job delayed ''
until_text "a sealed Vault delays a start" 'Waiting: Vault answers 503.*sealed' events_of delayed
as_root sys/unseal "{\"key\":\"$(sed -n 's/^Unseal Key: //p' "$work/vault.log")\"}" >/dev/null
prints "which follows the unsealing" delayed '^token hvs\.'
