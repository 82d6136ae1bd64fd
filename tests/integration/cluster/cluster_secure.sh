#!/usr/bin/env bash
# Three hosts form a secure cluster by the manual's commands, and refuse what they must.
#
#   cluster_secure.sh [PROMETHEUS]     with that program, it also scrapes them by the manual's example
. "$(dirname "$0")/../lib/site_packaged.sh"
add_packaged_hosts s1 s2 s3 c1 c2

began=${EPOCHREALTIME/./}
elapsed() { echo "        after $(((${EPOCHREALTIME/./} - began) / 1000)) ms"; }

# The lines with sudo in Getting started, each once.
while read -r -u 8 line; do
  case $line in
    "steppe cluster init")
      expect_text "$line, which ends with the checklist" 'steppe backup setup TARGET' on s1 sh -c "$line"
      server_token=$(grep -o 'steppe1-server-.*' "$work/out") && client_token=$(grep -o 'steppe1-client-.*' "$work/out") || exit ;;
    "steppe cluster join TOKEN")
      for host in s2 s3; do expect_text "$line" 'has joined the cluster as a server' on $host sh -c "${line/TOKEN/$server_token}"; done
      until_text "three nodes are ready" '^s1 s2 s3$' ready_nodes || exit
      elapsed ;;
    *) bad "this test does not know \"$line\"" ;;
  esac
done 8< <(sed -n 's/ *#.*//; s/^    [$] sudo //p' /src/docs/getting-started.md | awk '!seen[$0]++')
expect_text "the UI's link has the host's address" 'https://10.96.0.1:4646.*ott=' on s1 steppe ui -authenticate -show-url
expect_text "all three are servers" 's3.*alive' on s1 steppe server members
on s1 sh -c 'steppe job init web.nomad.hcl && steppe job run web.nomad.hcl' >"$work/job.out" 2>&1 & job_run=$!

admin cluster ca show >"$work/steppe-ca.pem"
https() { curl -sS -m 20 --cacert "$work/steppe-ca.pem" "https://${address[$1]}:4646/v1/$2" "${@:3}"; }
for host in s1 s2 s3; do
  expect_text "$host refuses a request without a token" '^Permission denied' https $host jobs
  expect_text "and one without TLS" 'HTTPS only' curl -sS "http://${address[$host]}:4646/v1/jobs"
done
expect_text "the first token is taken" 'already done' https s2 acl/bootstrap -X PUT
expect_text "gossip has a key" '=' admin operator gossip keyring list
expect_text "Connect binds names" '^true$' query connect/status .BindsNames
expect_text "secrets are in private files" '^600 600 $' stat --printf '%a ' "$work"/s1/{.config/steppe/contexts,lib/steppe/enrollment}.json
until_text "the certificate's end is a metric" '^nomad_agent_tls_cert_expiration_seconds.* 7' https s3 'metrics?format=prometheus'

# refused NAME PATTERN HOST WORDS...: with one line, and no file has changed.
files_of() { find "$work/$1"/{etc,.config,lib/steppe/enrollment.json} -type f -exec cksum {} + 2>/dev/null; }
refused() {
  local before; before=$(files_of "$3")
  expect_text "$1" "$2" on "$3" steppe cluster "${@:4}"
  if [ "$(wc -l <"$work/out")" != 1 ] || [ "$before" != "$(files_of "$3")" ]; then bad "$1: one line, and no change"; fi
}
expiring=$(admin cluster token create -ttl 1s)
refused "a second init" 'in a cluster already' s1 init
refused "no token" 'not a join token' c1 join hello
refused "half a token" 'incomplete' c1 join "${client_token:0:80}"
must on s1 ip address add 10.98.0.1/32 dev eth0 # The stored token names this address.
must on c1 ip route add 10.98.0.1 dev eth0
refused "a token of another cluster at this address" 'not a server of the cluster that made' c1 join "$(cat /src/tests/data/enrollment-1/token)"
must on s1 ip address del 10.98.0.1/32 dev eth0
expect "a token is revoked" admin cluster token revoke "$server_token"
refused "a revoked token" 'was revoked' c1 join "$server_token"
until_text "the list shows an expired token" 'client +expired' admin cluster token list
refused "an expired token" 'expired at' c1 join "$expiring"
mkdir -p "$work/c1/lib/steppe/server/raft"
refused "a host with data" 'holds an agent.s data' c1 join "$client_token"
rm -r "$work/c1/lib/steppe"

enroll() { https s1 cluster/enroll -X PUT -d "{\"Role\": \"$1\", \"MemberSecret\": \"$2\", \"JoinToken\": \"${3:-}\"}"; }
expect_text "a client's token makes no server" 'is for a client' enroll server "$(printf %064d 1)" "$client_token"
expect_text "a stranger gets no certificate" 'purged or removed' enroll client "$(printf %064d 1)"

expect_text "a client joins" 'as a client' on c1 steppe cluster join - <<<"$client_token"
expect_text "the client's API needs a token too" '^Permission denied' https c1 agent/self
expect_text "it has no server's keys" '^0$' enrolled c1 '.Grant | .AuthorityKey + .GossipKey | length'
expect_text "and cannot renew as a server" 'Permission denied' enroll server "$(enrolled c1 .MemberSecret)"
expect_text "it is listed" '^c1 +client .* current' admin cluster member list
expect "it is purged" admin operator api -X PUT "/v1/node/$(node_id c1)/purge" </dev/null
expect_text "and renews no more" 'purged or removed' enroll client "$(enrolled c1 .MemberSecret)"

elsewhere() { (eval "$(admin context env)" && steppe "$@"); }
expect_text "context env works on another computer" 's2' elsewhere node status
expect "which saves a context" elsewhere context add home
expect_text "and uses it" 's2' steppe node status
expect_text "its token goes to no other address" '403' steppe node status -address https://10.96.0.2:4646 -ca-cert "$work/steppe-ca.pem"
NOMAD_ADDR=http://127.0.0.1:9 expect_text "a variable wins" '127.0.0.1:9' steppe node status
STEPPE_CONTEXT=gone expect_text "an unknown context is named" 'no context "gone"' steppe node status
expect "a context is removed" steppe context remove home
expect_text "and is gone" 'No contexts' steppe context list
XDG_CONFIG_HOME=/src/tests/data/enrollment-1 expect_text "format 1 of the file opens" 'https://10.98.0.1:4646 +saved' steppe context list

until_text "the cluster survives the loss of a server" '^1$' tolerance
elapsed

if [ $# -gt 0 ]; then
  cp /src/docs/monitoring/alerts.yml "$work/"
  must admin acl policy apply metrics - <<<'agent { policy = "read" }'
  admin acl token create -policy metrics -json | jq -j .SecretID >"$work/steppe-token"
  echo 'global: { scrape_interval: 1s }' >"$work/prometheus.yml"
  sed -n '/^Scrape every agent/,/^Load /{s/10\.0\.0\./10.96.0./g; s/^    //p}' /src/docs/health.md >>"$work/prometheus.yml"
  "$1" --config.file "$work/prometheus.yml" --storage.tsdb.path "$work/tsdb" --web.listen-address 127.0.0.1:9090 2>"$work/prometheus.log" &
  until_text "Prometheus scrapes both targets" ',"2"]' curl -s 'http://127.0.0.1:9090/api/v1/query?query=count(steppe_agent_tls_cert_expiring==0)'
fi

if wait "$job_run"; then ok "the example job is healthy"; else bad "the example job is healthy"; cat "$work/job.out"; fi
expect "it is stopped" admin job stop -detach example
until_text "and ends" '^complete$' query job/example/allocations 'map(.ClientStatus) | unique | join(" ")'

# The retirement closes connections and can fail the requests of that moment, so this comes last.
expect "the authority is rotated" admin cluster ca rotate
until_text "and the old one retired" 'only the newest' admin cluster ca retire
until_text "a token from before still joins" 'as a client' steppe_on c2 cluster join "$client_token"
end_test
