#!/usr/bin/env bash
# An agent whose API speaks TLS, with certificates that the program made, asked by the command line and by curl.
. "$(dirname "$0")/../lib/agent.sh"
cd "$work" || exit 1
expect_text "an authority is made" 'saved to: nomad-agent-ca.pem' steppe tls ca create
expect_text "a second one does not replace it" 'exists' steppe tls ca create
expect_text "a certificate of a server" 'saved to global-server-nomad.pem' steppe tls cert create -server
expect_text "a certificate of a user" 'saved to global-cli-nomad.pem' steppe tls cert create -cli
expect_text "only the owner reads keys" '^600 600$' sh -c 'stat -c %a nomad-agent-ca-key.pem global-server-nomad-key.pem | xargs'
expect_text "openssl takes the chain" ': OK' openssl verify -x509_strict -CAfile nomad-agent-ca.pem global-server-nomad.pem
mkdir other && (cd other && steppe tls ca create && steppe tls cert create -cli) >/dev/null

cat >agent.hcl <<HCL
data_dir = "$work/data"
tls {
  http                = true
  rpc                 = true
  verify_https_client = true
  ca_file             = "$work/nomad-agent-ca.pem"
  cert_file           = "$work/global-server-nomad.pem"
  key_file            = "$work/global-server-nomad-key.pem"
}
server {
  enabled          = true
  bootstrap_expect = 1
}
client {
  enabled = true
}
HCL
export STEPPE_ADDR=https://localhost:$port
export NOMAD_CACERT=$work/nomad-agent-ca.pem NOMAD_CLIENT_CERT=$work/global-cli-nomad.pem NOMAD_CLIENT_KEY=$work/global-cli-nomad-key.pem
start_agent -config agent.hcl
expect_text "the node says that it speaks TLS" '"TLSEnabled": ?true' sh -c "$bin/steppe operator api /v1/nodes | jq -r .[0].ID | xargs -I{} $bin/steppe operator api /v1/node/{}"
cat >job.hcl <<'HCL'
job "hello" {
  type = "batch"
  group "one" {
    task "say" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "head -c 300000 /dev/zero | tr '\\0' x; echo end"]
      }
    }
  }
}
HCL
sed -i 's/^client {/plugin "raw_exec" {\n  config {\n    enabled = true\n  }\n}\nclient {/' agent.hcl
stop_agent; start_agent -config agent.hcl
expect "a job runs" steppe job run job.hcl
until_text "and ends" 'complete' steppe job status hello
allocation() { steppe operator api /v1/job/hello/allocations | jq -r '.[0].ID'; }
expect_text "its output comes whole" '^300004$' sh -c "$bin/steppe alloc logs -n 1000000 $(allocation) | wc -c"
expect_text "curl is served as well" 'leader|:4647' curl -sS --cacert "$NOMAD_CACERT" --cert "$NOMAD_CLIENT_CERT" --key "$NOMAD_CLIENT_KEY" "$STEPPE_ADDR/v1/status/leader"
expect_text "an address that the certificate names" ' eligible ' env STEPPE_ADDR="https://127.0.0.1:$port" "$bin/steppe" node status
expect_text "whoever shows no certificate is not served" 'certificate required' env -u NOMAD_CLIENT_CERT -u NOMAD_CLIENT_KEY "$bin/steppe" node status
expect_text "nor one of another authority" 'unknown ca|certificate' env NOMAD_CLIENT_CERT="$work/other/global-cli-nomad.pem" NOMAD_CLIENT_KEY="$work/other/global-cli-nomad-key.pem" "$bin/steppe" node status
expect_text "an agent that the authority did not sign is not trusted" 'certificate' "$bin/steppe" node status -ca-cert "$work/other/nomad-agent-ca.pem"
expect_text "unless nobody looks" ' eligible ' "$bin/steppe" node status -ca-cert "$work/other/nomad-agent-ca.pem" -tls-skip-verify
expect_text "the name that the certificate must have" ' eligible ' "$bin/steppe" node status -tls-server-name server.global.nomad
expect_text "and another one" 'name|match' "$bin/steppe" node status -tls-server-name server.europe.nomad
expect_text "plain HTTP is told what to do" 'https' env STEPPE_ADDR="http://127.0.0.1:$port" "$bin/steppe" node status

# Certificates are renewed while the agent runs.
serial() { openssl s_client -connect "127.0.0.1:$port" -cert "$NOMAD_CLIENT_CERT" -key "$NOMAD_CLIENT_KEY" </dev/null 2>/dev/null | openssl x509 -noout -serial; }
before=$(serial)
rm global-server-nomad.pem global-server-nomad-key.pem; steppe tls cert create -server >/dev/null
echo broken >broken.pem; cp agent.hcl good.hcl; sed -i "s|cert_file .*|cert_file = \"$work/broken.pem\"|" agent.hcl
kill -HUP "$agent_pid"; until_text "one that is none is refused" 'not reloaded.*certificate' cat agent.log
[ "$(serial)" = "$before" ] && ok "and the one before stays" || bad "another certificate than before"
cp good.hcl agent.hcl; kill -HUP "$agent_pid"; until_text "a new one is read" 'configuration reloaded' cat agent.log
[ "$(serial)" != "$before" ] && ok "and shown" || bad "the certificate is the old one"
expect_text "whom it signed is served still" ' eligible ' steppe node status

# An authority that is not a root, and TLS 1.3 alone.
issue() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj "/CN=$1" -keyout "$1.key" -out "$1.pem" "${@:2}" 2>/dev/null; }
issue middle -CA nomad-agent-ca.pem -CAkey nomad-agent-ca-key.pem
issue server.global.nomad -CA middle.pem -CAkey middle.key -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:localhost,DNS:server.global.nomad
stop_agent
sed -e 's/nomad-agent-ca.pem/middle.pem/; s/global-server-nomad-key.pem/server.global.nomad.key/; s/global-server-nomad.pem/server.global.nomad.pem/' \
  -e 's/verify_https_client.*/tls_min_version = "tls13"/' agent.hcl >middle.hcl
NOMAD_CACERT=$work/middle.pem start_agent -config middle.hcl
expect_text "an intermediate authority is trusted by itself" ' eligible ' "$bin/steppe" node status -ca-cert middle.pem
expect_text "a version below tls_min_version is refused" 'protocol version' curl -sS --cacert middle.pem --tls-max 1.2 "$STEPPE_ADDR/v1/status/leader"

stop_agent; sed -i 's/  http  .*//' agent.hcl
STEPPE_ADDR=http://127.0.0.1:$port start_agent -config agent.hcl
expect_text "and so is HTTPS where nobody speaks it" 'in place of https' "$bin/steppe" node status
expect_text "a file that is missing is named" 'nowhere.pem' "$bin/steppe" node status -ca-cert nowhere.pem
end_test
