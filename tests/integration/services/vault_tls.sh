#!/usr/bin/env bash
# vault.ca_path: the agent trusts the certificates in that directory, and no others.
. "$(dirname "$0")/../lib/agent.sh"
mkdir -p "$work/authorities/more"
for name in vault other; do
  openssl req -x509 -newkey ed25519 -nodes -subj "/CN=$name" -addext subjectAltName=IP:127.0.0.1 \
    -keyout "$work/$name.key" -out "$work/$name.pem" 2>/dev/null
done
cat "$work/vault.pem" >>"$work/vault.key"
python3 -B "$(dirname "$0")/../programs/fake_vault.py" $((port + 1)) "$work/vault.key" >"$work/vault.log" 2>&1 &
files_pid=$!
until_text "Vault is up" version curl -sk "https://127.0.0.1:$((port + 1))/v1/sys/seal-status"

printf 'vault {\n enabled = true\n address = "https://127.0.0.1:%s"\n ca_path = "%s"\n}\n' $((port + 1)) "$work/authorities" >"$work/agent.hcl"
echo 'no certificate' >"$work/authorities/README"
cp "$work/other.pem" "$work/authorities/a.pem"
start_agent -dev -config "$work/agent.hcl"
until_text "another authority does not do" 'Vault does not answer.*certificate' cat "$work/agent.log"
stop_agent

cp "$work/vault.pem" "$work/authorities/more/"
start_agent -dev -config "$work/agent.hcl"
until_text "Vault's own does" '^vault.version += [0-9]' steppe node status -self -verbose
end_test
