#!/usr/bin/env bash
# Namespaces, quotas, variables and workload identities on a real agent, as their users meet them; then the search for marked
# values in all that the agent wrote or shows.
. "$(dirname "$0")/../lib/agent.sh"
cd "$work" || exit 1
cat >agent.hcl <<HCL
data_dir  = "$work/data"
bind_addr = "127.0.0.1"
log_level = "debug"
ports {
  rpc  = $((port + 1))
  serf = $((port + 2))
}
server {
  enabled          = true
  bootstrap_expect = 1
  oidc_issuer      = "https://cluster.example"
  identity_algorithm = "EdDSA"
}
client { enabled = true }
plugin "raw_exec" {
  config { enabled = true }
}
HCL
start_agent -config agent.hcl
code() { curl -s -w ' %{http_code}' "$@"; }

steppe quota init >/dev/null
expect_text "the example is a quota" 'Successfully applied' steppe quota apply spec.hcl
expect_text "a namespace takes it" 'Successfully applied' steppe namespace apply -quota default-quota shop
export NOMAD_NAMESPACE=shop
cat >web.hcl <<'HCL'
job "web" {
  group "g" {
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "trap 'echo hup' HUP; trap 'echo renewed' WINCH; trap exit INT; echo start $(echo $PASS | md5sum); while :; do sleep 0.1; done"]
      }
      resources { memory = 600 }
      identity {
        env  = true
        file = true
      }
      identity {
        name          = "far"
        aud           = ["far.example"]
        file          = true
        ttl           = "2s"
        change_mode   = "signal"
        change_signal = "SIGWINCH"
      }
      template {
        data        = "PASS={{ with nomadVar \"nomad/jobs/web\" }}{{ .pass | toJSON }}{{ end }}"
        destination = "secrets/env"
        env         = true
        splay       = "0s"
      }
      template {
        data          = "{{ range nomadVarList \"peers\" }}{{ with nomadVar .Path }}{{ .host }};{{ end }}{{ end }}"
        destination   = "local/peers"
        change_mode   = "signal"
        change_signal = "SIGHUP"
        splay         = "0s"
      }
      template {
        data        = "{{ nomadVarExists \"flag\" }}"
        destination = "local/flag"
        change_mode = "script"
        splay       = "0s"
        change_script {
          command = "/bin/sh"
          args    = ["-c", "cp ${NOMAD_TASK_DIR}/flag ${NOMAD_TASK_DIR}/seen"]
        }
      }
    }
  }
}
HCL
steppe job run -detach web.hcl >run.out 2>&1
expect "the job needs nothing that is not there" bash -c '! grep "not acted on" run.out'
first() { steppe operator api '/v1/job/web/allocations?namespace=shop' | jq -r '.[0].ID'; }
until_text "it is placed" '^[0-9a-f]{8}-' first
alloc=$(first)
task=$work/data/alloc/$alloc/t
said() { cat "$task"/../alloc/logs/t.stdout.0; }
sum() { echo "$1" | md5sum | cut -c1-32; }
until_text "the task waits for its variable" 'Missing: nomad.var.block\(nomad/jobs/web@shop.global\)' steppe alloc status "$alloc"
expect "var put" steppe var put nomad/jobs/web 'pass=MARKED<one>'
until_text "it starts with the value" "start $(sum 'MARKED<one>')" said
expect_text "all namespaces are listed" 'web +shop' steppe job status -namespace '*'
expect_text "var get" '^MARKED<one>$' steppe var get -item pass nomad/jobs/web
expect_text "a second put is a conflict" 'Check-and-Set conflict' steppe var put nomad/jobs/web pass=x
steppe var put -force nomad/jobs/web pass=MARKED-two >/dev/null
until_text "a new value restarts it" "start $(sum MARKED-two)" said
steppe var put peers/a host=alpha >/dev/null
until_text "a list that grows is signalled" '^hup' said
expect_text "and rendered" '^alpha;$' cat "$task/local/peers"
steppe var put flag on=1 >/dev/null
until_text "a script runs" '^true$' cat "$task/local/seen"

token=$(cat "$task/secrets/nomad_token")
far=$(cat "$task/secrets/nomad_far.jwt")
unbase() { local text; text=$(tr '_-' '/+'); while [ $((${#text} % 4)) != 0 ]; do text+='='; done; base64 -d <<<"$text"; }
expect_text "the claims" '"aud":\["far.example"\].*"iss":"https://cluster.example".*"sub":"global:shop:web:g:t:far"' unbase < <(cut -d. -f2 <<<"$far")
expect_text "discovery" '"jwks_uri":"https://cluster.example/.well-known/jwks.json"' code "$STEPPE_ADDR/.well-known/openid-configuration"
{ printf '\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00'; curl -s "$STEPPE_ADDR/.well-known/jwks.json" | jq -r '.keys[0].x' | unbase; } >key.der
printf %s "${far%.*}" >signed; unbase <<<"${far##*.}" >signature
expect "OpenSSL verifies it by the published key" openssl pkeyutl -verify -pubin -keyform DER -inkey key.der -rawin -in signed -sigfile signature
until_text "it is renewed" '^renewed' said
until_text "and the file is new" '^1$' grep -cvF "$far" "$task/secrets/nomad_far.jwt"
socket() { (cd "$task/secrets" && code --unix-socket api.sock "$@" 'http://localhost/v1/var/peers/a?namespace=shop'); }
expect_text "the task's socket answers its token" '"host":"alpha".* 200$' socket -H "Authorization: Bearer $token"
expect_text "and nobody without one" ' 401$' socket
expect_text "nor one for another audience" ' 403$' socket -H "X-Nomad-Token: $(cat "$task/secrets/nomad_far.jwt")"

expect_text "quota status" 'global +100 / 2500 +0 / inf +600 / 1000' steppe quota status default
sed 's/job "web"/job "more"/' web.hcl >more.hcl
expect_text "a job beyond it is told so" 'Quota limit hit "memory exhausted \(1200 needed > 1000 limit\)"' steppe job plan more.hcl
expect_text "a command under a lock has it alone" '^outer$' steppe var lock solo "$bin/steppe var lock -early-return solo echo inner | tr -d '\n'; echo outer"
expect_text "and nobody else writes it" 'The variable is locked' steppe var lock solo "$bin/steppe var put -force solo a=b; true"
"$bin/steppe" var lock solo "setsid sh -c 'echo \$\$ >$work/locked.pid; exec sleep 300' & wait" >/dev/null 2>&1 &
holder=$!
until_text "a command under a lock starts another" '^[0-9]+$' cat "$work/locked.pid"
kill "$holder"; wait "$holder"
expect "which has ended when the stopped holder has" test ! -d "/proc/$(cat "$work/locked.pid")"
expect_text "then it is free" '^next$' steppe var lock -early-return solo echo next

old_key=$(steppe operator api /v1/operator/keyring/keys | jq -r '.[0].KeyID')
steppe operator root keyring rotate -now -full >/dev/null
stop_agent
sed -i 's/"EdDSA"/"RS256"/' agent.hcl
start_agent -config agent.hcl
until_text "a full rotation ends" "^inactive$" bash -c "curl -s $STEPPE_ADDR/v1/operator/keyring/keys | jq -r '.[0].State'"
steppe var put peers/b host=beta >/dev/null
until_text "the next agent follows the variables" '^alpha;beta;$' cat "$task/local/peers"
expect_text "and answers on the socket" ' 200$' socket -H "X-Nomad-Token: $token"
header() { cut -d. -f1 "$task/secrets/nomad_far.jwt" | unbase; }
until_text "it signs by RS256, as it is told now" '"alg":"RS256"' header
far=$(cat "$task/secrets/nomad_far.jwt")
modulus=$(curl -s "$STEPPE_ADDR/.well-known/jwks.json" | jq -r --argjson header "$(header)" '.keys[] | select(.kid == $header.kid and .e == "AQAB") | .n' | unbase | od -An -v -tx1 | tr -d ' \n')
printf 'asn1=SEQUENCE:key\n[key]\nn=INTEGER:0x%s\ne=INTEGER:65537\n' "$modulus" >rsa.conf
openssl asn1parse -genconf rsa.conf -noout -out rsa.der
printf %s "${far%.*}" >signed; unbase <<<"${far##*.}" >signature
expect "which OpenSSL verifies by the published key" openssl dgst -sha256 -keyform DER -verify rsa.der -signature signature signed
expect_text "discovery names both" '\["RS256","EdDSA"\]' code "$STEPPE_ADDR/.well-known/openid-configuration"
expect_text "neither restarted the task" '^2$' grep -c start <(said)
expect_text "the old key stays for the task's token" 'root key in use' steppe operator root keyring remove "$old_key"

steppe operator snapshot save state.snap >/dev/null
{ steppe alloc status -verbose "$alloc"; steppe alloc status -json "$alloc"; steppe job inspect web; steppe var list -out json; steppe operator snapshot state state.snap; } >shown 2>&1
marked() { grep -rlaF -D skip -e MARKED -e "${token##*.}" "$@"; }
expect_text "the search finds what the task was given" 'secrets/env' marked data
expect_text "and nothing else, in no log, state, snapshot or answer" '^found: $' echo "found: $(marked --exclude-dir=secrets data agent.log state.snap shown)"
expect_text "a namespace in use stays" 'non-terminal jobs' steppe namespace delete shop
steppe job stop -detach web >/dev/null
until_text "the job ends" 'Client Status += complete' steppe alloc status "$alloc"
expect "then the old key may go" steppe operator root keyring remove "$old_key"
expect_text "and the variables open" '^MARKED-two$' steppe var get -item pass nomad/jobs/web
expect_text "a purge is answered without a body" '^ 204$' code -X DELETE "$STEPPE_ADDR/v1/var/flag?namespace=shop"
expect_text "a variable in a misspelt namespace is warned of" 'There is no namespace "shpo"' steppe var put -namespace shpo a k=v
lacks "but not a secret of a folder" 'no namespace' steppe var put -namespace steppe backup key=1
expect_text "a lock is warned of too" 'There is no namespace "shpo"' steppe var lock -namespace shpo l true
expect_text "a path that is none comes with its rule" '^Hint: .* up to 128 ' steppe var put a.b k=v
end_test
