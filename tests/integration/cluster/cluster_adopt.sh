#!/usr/bin/env bash
# (long) A cluster that was formed by hand, as docs/reference/manual-setup.md says, turns on issued certificates and ACLs. No task stops.
#
#   cluster_adopt.sh [own]     own: it has certificates of its own at first; without the word, both cases run
[ $# -gt 0 ] || { "$0" none && exec "$0" own; exit; }
. "$(dirname "$0")/../lib/site_packaged.sh"
example() { sed -n "/^Configure $1/,/^[A-Z]/{s/10\.0\.0\./10.96.0./g; s/…/$(printf %032d 0 | base64)/; s/^    //p}" /src/docs/reference/manual-setup.md; }
for host in s1 s2 s3 c1; do add_packaged_hosts $host; example 'three servers' >"$work/$host/etc/steppe.d/steppe.hcl"; done
example 'each client' >"$work/c1/etc/steppe.d/steppe.hcl"
printf 'plugin "raw_exec" {\n config { enabled = true }\n}\n' >"$work/c1/etc/steppe.d/driver.hcl"

if [ "$1" = own ]; then
  expect "the manual's certificates are made" on s1 env -C s1 sh -ec "$(sed -n 's/10\.0\.0\./10.96.0./; /^    steppe tls /p' /src/docs/reference/manual-setup.md)"
  for host in s1 s2 s3 c1; do
    printf 'tls {\n rpc = true\n http = true\n rpc_upgrade_mode = true\n ca_file = "%s"\n cert_file = "%s"\n key_file = "%s"\n}\n' \
      "$work"/s1/{nomad-agent-ca,global-server-nomad,global-server-nomad-key}.pem >"$work/$host/etc/steppe.d/tls.hcl"
    on $host steppe context add -address https://127.0.0.1:4646 -ca-cert "$work/s1/nomad-agent-ca.pem" old >/dev/null
  done
fi
for host in s1 s2 s3 c1; do start_agent_on $host; done
until_text "the client is ready" '^c1$' ready_nodes || exit
[ "$1" != own ] || expect "another host accepts the certificate" steppe node status -address https://10.96.0.1:4646 -ca-cert "$work/s1/nomad-agent-ca.pem"

expect "a job is accepted" admin job run -detach - <<'HCL'
job "stay" {
  task "t" {
    driver = "raw_exec"
    config {
      command = "/bin/sleep"
      args    = ["9999"]
    }
  }
}
HCL
task() { query job/stay/allocations 'map([.ID, .ClientStatus, .TaskStates.t.StartedAt] | join(" ")) | join(",")'; }
until_text "and runs" running task
before=$(task)

for step in '' -finish; do
  for host in s1 s2 s3 c1; do
    until_text "$host: adopt $step" 'Restart the agent' on $host steppe cluster adopt $step
    stop_agent_on $host; start_agent_on $host
    until_text "$host is healthy over HTTPS" '"ok":true' on $host steppe operator api /v1/agent/health </dev/null || exit
  done
done

expect_text "a token is needed" 403 admin job status
until_text "ACLs are bootstrapped" SecretID admin acl bootstrap -json
NOMAD_TOKEN=$(jq -r .SecretID "$work/out"); export NOMAD_TOKEN
until_text "the client is connected" '^reached$' reached c1
expect_text "its task has never stopped" "^$before\$" task

add_packaged_hosts s4
expect "a new server joins by a token" on s4 steppe cluster join "$(admin cluster token create -role server)"
expect "the job is stopped" admin job stop -detach stay
until_text "and ends" complete task
end_test
