#!/usr/bin/env bash
# A server with acl, tls and encrypt, and a client: bootstrap and its reset, policies, roles, revocation, logins, and where secrets stand.
. "$(dirname "$0")/../lib/site_plain.sh"
steppe tls ca create >/dev/null
for role in server client; do steppe tls cert create "-$role" >/dev/null; done
replication=$(cat /proc/sys/kernel/random/uuid) client_secret=marked-$RANDOM-$RANDOM
guarded() {
  cat <<HCL
log_level = "DEBUG"
acl {
  enabled           = true
  replication_token = "$replication"
}
tls {
  http                   = true
  rpc                    = true
  verify_server_hostname = true
  ca_file                = "$work/nomad-agent-ca.pem"
  cert_file              = "$work/global-$1-nomad.pem"
  key_file               = "$work/global-$1-nomad-key.pem"
}
HCL
}
add_plain_hosts s1 c1
configure s1 "$(guarded server)"
configure c1 "$(guarded client)"
start_agents s1 c1
api_scheme=https
talk_to s1
export NOMAD_CACERT=$work/nomad-agent-ca.pem NOMAD_TLS_SERVER_NAME=localhost
as() { NOMAD_TOKEN=$1 "${@:2}"; }
secret_of() { sed -n 's/^Secret ID *= //p' "$1"; }
until_text "it starts" ':4647' steppe operator api /v1/status/leader || exit 1
until_text "and says what to do" 'steppe acl bootstrap' cat s1/agent.log
expect_text "nobody may anything" '403 \(Permission denied\)' steppe job status
expect_text "the first token" 'Type *= management' steppe acl bootstrap
first=$(secret_of out)
expect_text "there is no second" 'ACL bootstrap already done \(reset index: [0-9]+\)' steppe acl bootstrap
sed -n 's/.*reset index: \([0-9]*\).*/\1/p' out >s1/data/server/acl-bootstrap-reset
expect_text "but for whoever may write the server's files" 'Bootstrap Token' steppe acl bootstrap
export NOMAD_TOKEN; NOMAD_TOKEN=$(secret_of out)
expect_text "once" 'Invalid bootstrap reset index' steppe acl bootstrap
until_text "the node needs no token" ' c1 .*ready' steppe node status

cat >deploy.hcl <<'HCL'
namespace "default" {
  policy       = "write"
  capabilities = ["alloc-node-exec"]
}
HCL
expect_text "a policy" 'Successfully wrote "deploy" ACL policy!' steppe acl policy apply deploy deploy.hcl
refused "an unknown key is refused" "Did you mean 'capabilities'" \
  steppe acl policy apply slip - <<<'namespace "a" { policy = "write" capabilites = ["deny"] }'
expect_text "a slip in one comes with what may stand there" ': policy is "read", "write", "scale"' steppe acl policy apply slip - <<<'namespace "a" { policy = "wirte" }'
expect_text "a role" 'Policies *= deploy' steppe acl role create -name dev -policy deploy
expect_text "is listed" 'dev .*deploy' steppe acl role list
expect_text "a token that has it" '^[0-9a-f-]{36} +dev$' steppe acl token create -name ci -role-name dev -ttl 1h
token=$(secret_of out) accessor=$(sed -n 's/^Accessor ID *= //p' out)
expect_text "is renamed" 'Name *= builder' steppe acl token update -name builder "$accessor"
expect_text "and listed" "builder +client +false +$accessor +false" steppe acl token list
expect_text "it knows its policies" '^deploy' as "$token" steppe acl policy self
cat >job.hcl <<'HCL'
job "hello" {
  group "one" {
    task "say" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "echo hello; exec sleep 600"]
      }
    }
  }
}
HCL
expect "it runs a job" as "$token" ask c1 steppe job run -detach job.hcl
until_text "which comes up" . running_alloc hello
alloc=$(running_alloc hello)
expect_text "it sees no nodes" 'Permission denied' as "$token" steppe node status
expect_text "as a bearer, too" '"ID":"hello"' curl -sS --cacert "$NOMAD_CACERT" --resolve "localhost:4646:${address[s1]}" -H "Authorization: Bearer $token" https://localhost:4646/v1/jobs
until_text "its logs through the server" hello as "$token" steppe alloc logs "$alloc"
expect_text "and from the client" hello as "$token" ask c1 steppe alloc logs "$alloc"
expect_text "which judges for itself" 'Permission denied' as "" ask c1 steppe operator api /v1/agent/self
expect_text "another node's machine takes no verb of it" 'Permission denied' as "$token" steppe machine -node "$(steppe operator api /v1/nodes | jq -r '.[0].ID')" time
expect_text "those of management reach it, and it is no appliance" 'not an appliance node' steppe machine -node c1 time
as "$token" steppe alloc logs -f "$alloc" >follow.out 2>&1 </dev/null & following=$!
as "$token" steppe alloc exec -i=false -t=false "$alloc" /bin/sh -c 'echo inside; exec sleep 600' >exec.out 2>&1 </dev/null & inside=$!
until_text "a log is followed" hello cat follow.out
until_text "a command runs in the task" inside cat exec.out
expect_text "the client knows the token" MemoryStats as "$token" ask c1 steppe operator api "/v1/client/allocation/$alloc/stats"
expect_text "the token is deleted" 'successfully deleted' steppe acl token delete "$accessor"
until_text "which ends both" '^0$' sh -c "ps -o stat= -p $following,$inside | grep -vc Z"
until_text "and the client knows it no more" 'Permission denied' as "$token" ask c1 steppe operator api "/v1/client/allocation/$alloc/stats"
echo 'namespace "default" { capabilities = ["list-jobs"] }' | steppe acl policy apply anonymous - >/dev/null
expect_text "the anonymous policy lists jobs" hello as "" steppe job status
expect_text "and reads none" 'Permission denied' as "" steppe job inspect hello
echo 'namespace "default" { capabilities = ["read-job"] }' | steppe acl policy apply anonymous - >/dev/null
expect_text "or reads one by its whole id, and lists none" '"ID": "hello"' as "" steppe job inspect hello

for name in own other; do steppe var put "nomad/jobs/$name" "word=$client_secret" >/dev/null; done
reader() {  # JOB VARIABLE
  steppe job run -detach - <<HCL
job "$1" {
  type = "batch"
  group "one" {
    task "read" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "wc -c <secrets/word; rm secrets/word"]
      }
      template {
        data        = "{{ (nomadVar \"nomad/jobs/$2\").word }}"
        destination = "secrets/word"
      }
    }
  }
}
HCL
}
reader own own >/dev/null; reader curious other >/dev/null
until_text "a task reads its job's variable" "^${#client_secret}$" steppe alloc logs -job own
until_text "and not another job's" 'nomad/jobs/other@default.: Permission denied' steppe operator api /v1/job/curious/allocations

openssl genrsa -out provider.key 2048 2>/dev/null
on s1 python3 /src/tests/integration/programs/identity_provider.py "$port" provider.key "$client_secret" 2>provider.out &
provider=http://127.0.0.1:$port back=localhost:$((port + 1))
until_text "a provider" RSA on s1 curl -s "$provider/keys"
claims='"ClaimMappings": {"sub": "user"}, "ListClaimMappings": {"groups": "groups"}'
expect_text "a method for JWTs" 'Max Token TTL *= 10m0s' steppe acl auth-method create -name ci -type JWT -token-locality local -max-token-ttl 10m \
  -token-name-format '${value.user}' -config "{\"JWKSURL\": \"$provider/keys\", \"BoundAudiences\": [\"cluster\"], $claims}"
jwt=$(on s1 curl -s "$provider/jwt?aud=cluster")
expect_text "gives nothing without a rule" 'no role or policy bindings matched' as "" steppe login -method ci -login-token "$jwt"
expect "a rule" steppe acl binding-rule create -auth-method ci -selector 'dev in list.groups' -bind-type role -bind-name dev
expect "and one for others" steppe acl binding-rule create -auth-method ci -selector 'ops in list.groups' -bind-type management
expect_text "a login" 'Name *= ann' as "" ask c1 steppe login -method ci -login-token "$jwt"
by_jwt=$(secret_of out)
expect_text "has the role" 'ID *= hello' as "$by_jwt" steppe job status hello
expect_text "and no more" 'Permission denied' as "$by_jwt" steppe acl token list
until_text "its records name the person" '^[^ ]+ +ann \(.* ACL.ListTokens .* denied' steppe log changes -kind refusal
expect_text "a JWT for somebody else" '401.*audience' as "" steppe login -method ci -login-token "$(on s1 curl -s "$provider/jwt?aud=other")"
expect_text "a method for OIDC" 'Client Secret *= redacted' steppe acl auth-method create -name sso -type OIDC -default -token-locality local -max-token-ttl 10m \
  -config "{\"OIDCDiscoveryURL\": \"$provider\", \"OIDCClientID\": \"cluster\", \"OIDCClientSecret\": \"$client_secret\", \"OIDCEnablePKCE\": true,
            \"AllowedRedirectURIs\": [\"http://$back/oidc/callback\"], $claims}"
expect_text "keeps its secret when it is changed" 'TTL *= 20m0s' steppe acl auth-method update -max-token-ttl 20m sso
expect "its rule" steppe acl binding-rule create -auth-method sso -selector 'dev in list.groups' -bind-type policy -bind-name deploy
expect_text "leads back to listed addresses alone" 'AllowedRedirectURIs' as "" steppe login -oidc-callback-addr "127.0.0.1:$((port + 2))"
as "" on s1 timeout 120 "$bin/steppe" login -oidc-callback-addr "$back" >login.out 2>&1 </dev/null & logging_in=$!
until_text "a login names the provider's page" "^$provider/authorization" cat login.out
expect_text "which a browser visits" 'Go back' on s1 curl -sSL "$(grep "^$provider" login.out)"
wait "$logging_in"
expect_text "and has its policy" 'Policies *= \[deploy\]' cat login.out
as "" on s1 timeout 120 "$bin/steppe" login -oidc-callback-addr "localhost:$((port + 2))" >again.out 2>&1 </dev/null & logging_in=$!
until_text "a login may come back to any port of loopback" "^$provider/authorization" cat again.out
on s1 curl -sSL "$(grep "^$provider" again.out)" >/dev/null; wait "$logging_in"
expect_text "at a provider that wants the secret in the form" 'Policies *= \[deploy\]' cat again.out
expect_text "a policy has its rules as JSON too" '"RulesJSON": ?\{.*"Namespaces"' steppe operator api /v1/acl/policy/deploy

once=$(steppe operator api -X POST /v1/acl/token/onetime </dev/null | jq -r .OneTimeToken.OneTimeSecretID)
exchange() { as "" steppe operator api -X POST /v1/acl/token/onetime/exchange <<<"{\"OneTimeSecretID\": \"$once\"}"; }
steppe operator snapshot save state.snap >/dev/null
expect_text "a one-time token gives its maker's" "\"SecretID\":\"$NOMAD_TOKEN\"" exchange
{ steppe operator api /v1/agent/self; steppe acl token list -json; steppe acl auth-method info -json sso; steppe job inspect hello; steppe alloc status -json "$alloc"; } >answers.out
steppe job stop -detach hello >/dev/null
printf '%s\n' "$first" "$NOMAD_TOKEN" "$token" "$by_jwt" "$(secret_of login.out)" "$jwt" "$client_secret" "$replication" "$once" >marked
expect_text "the search for secrets finds an accessor" 's1/data/' grep -rlaF -D skip "$accessor" s1/data
expect_text "and no secret: in logs, on disks, in a snapshot, in answers" '^$' echo "$(on c1 grep -rlaFf marked -D skip s1/data c1/data ./*/agent.log state.snap answers.out)"

steppe acl bootstrap 2>&1 | sed -n 's/.*reset index: \([0-9]*\).*/\1/p' >s1/data/server/acl-bootstrap-reset
expect_text "a reset after the snapshot" 'Bootstrap Token' steppe acl bootstrap
expect "which is restored" steppe operator snapshot restore state.snap
until_text "and has its leader" ':4647' steppe operator api /v1/status/leader
expect_text "does not make that index work again" 'Invalid bootstrap reset index' steppe acl bootstrap
expect_text "nor the one-time token" 'Permission denied' exchange

# All servers are lost: a new one, whose RPC port is still taken as it starts, gets the snapshot and the key.
with_acls=yes add_plain_hosts s2
on s2 python3 -m http.server --bind "${address[s2]}" 4647 >/dev/null 2>&1 &
until_text "a port is taken" '<html' curl -s "http://${address[s2]}:4647/"
start_agent_on s2
until_text "a server says so" 'cannot join this one until' cat s2/agent.log
kill "$(pgrep -f '^python3 -m http.server')"
until_text "and takes it once it is free" 'can join this one now' cat s2/agent.log
anew() { NOMAD_CACERT='' NOMAD_TLS_SERVER_NAME='' api_scheme=http ask s2 "$@"; }
recover_by() { steppe operator root keyring recovery-key "$1" >key.txt && NOMAD_CACERT='' api_scheme=http ask s2 "$bin/steppe" operator root keyring recover <key.txt; }
until_text "it has a first token" 'Secret ID' anew as "" steppe acl bootstrap
expect "by which it takes the snapshot" anew as "$(secret_of out)" steppe operator snapshot restore state.snap
until_text "whose tokens hold, and whose variables are shut" 'recovery key' anew steppe var get nomad/jobs/own
expect_text "its own key does not open them" "the cluster's state needs" recover_by s2/data
expect_text "the lost cluster's does" 'need this cluster.s own key' recover_by s1/data
until_text "and they are read" "$client_secret" anew steppe var get nomad/jobs/own
stop_agent_on s2

# Where cores are files of the working directory: a server that has just handled secrets crashes, first as it is, then with cores allowed.
if grep -q '^[^|/]*$' /proc/sys/kernel/core_pattern && ulimit -c unlimited; then
  mkdir cores
  stop_agent_on s1
  for allowed in 0 1; do
    STEPPE_CORE_DUMPS=$allowed on s1 env -C cores setsid -f "$bin/steppe" agent -config "$work/s1/config" >>s1/agent.log 2>&1
    until_text "the server is back, and reads a variable" "$client_secret" steppe var get nomad/jobs/own
    stop_agent_on s1 ABRT
    [ "$allowed" = 1 ] || expect_text "a crash leaves no core" '^$' echo "$(ls cores)"
  done
  expect_text "unless cores are asked for, which hold secrets" '^cores/' grep -rlaFf marked cores
fi
end_test
