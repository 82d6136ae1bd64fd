#!/usr/bin/env bash
# (long) The manual's commands about members, access and the UI's proxy work as written on a secure cluster.
images="busybox nginx"
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/manual.sh
add_host s1
add_host c1
example getting-started 'cluster init' ''
host=c1 example getting-started 'cluster join' '' TOKEN "$(grep -o 'steppe1-client-.*' example.out)"
eval "$(steppe_on s1 context env)"
talk_to s1
tries=60 example getting-started 'node status' ''

# The page shows the job on s1.
close_node c1
example getting-started 'hello.nomad.hcl' ''
example rack 'service info' '' 10.0.0.1 "${address[s1]}"
sed -i 's/Hello from/Greetings from/' hello.nomad.hcl
example rack 'job plan' 'Greetings' '# exits' '|| [ $? = 1 ] #'
until_text "the new version answers" '^Greetings' curl -sS -m 5 "http://${address[s1]}:8000"
must steppe job revert hello 0
until_text "and after a revert the first" '^Hello' curl -sS -m 5 "http://${address[s1]}:8000"
must steppe job stop hello
open_node c1

example nodes 'token create' ''
example upgrading 'server members' ''
example migrating-from-nomad 'config validate' '' /etc/nomad.d "${config_directory:-$work/s1/config}"
example profiles 'profile plan' ''
example nodes 'server members' 's1.global.*alive'
example nodes 'cluster rebalance' 'Nothing to move'
example upgrading 'finalize' ''
example nodes 'rack.hcl' 'valid' "${service_of_s1[@]}"
await answers s1

example access 'policy apply' 'Secret ID'
deployer=$(sed -n 's/^Secret ID *= //p' example.out)
expect "its token runs a job with a volume" steppe job run -detach -token "$deployer" notes.nomad.hcl
must steppe job stop -detach -purge notes
for file in /src/docs/examples/*.nomad.hcl; do
  grep -q '^  namespace = ' "$file" && continue
  expect "and is not refused ${file##*/}" not grep -E 'Permission denied|Not with this token' \
    <(steppe job plan -token "$deployer" -grant "$file" 2>&1)
done
expect "the team's policy is accepted" steppe acl policy apply shop <(block access 'shop-*')
example reference-security 'token/onetime' '"SecretID"' '</dev/null' \
  "</dev/null | grep -oP 'OneTimeSecretID\W+\K[-\w]+' >once" ... "'\$(cat once)'"
example reference-security 'keyring generate' '' OLD_KEY "$(query agent/keyring/list '.Keys | keys[0]')"

example reference-joining 'token create' '' 'revoke ID' "revoke $(steppe cluster token list | awk 'NR == 2 {print $1}')"
steppe cluster ca show >steppe-ca.crt
example access 'log changes' 'Time +Actor|No records'
host=c1 token=$NOMAD_TOKEN example rack 'context add' 's1 .* ready' 10.0.0.1 "${address[s1]}"
host=c1 token=$NOMAD_TOKEN example rigs 'context add' '' 10.0.0.1 "${address[s1]}"
host=c1 token=$NOMAD_TOKEN example access 'context add' home 10.0.0.1 "${address[s1]}"
example access 'context env' 'env:NOMAD_ADDR' 'ssh root@HOST' sudo '| Out-String | Invoke-Expression' ''

python3 -c 'from http.server import *
class Receiver(BaseHTTPRequestHandler):
    def do_POST(self): self.rfile.read(int(self.headers["Content-Length"])); self.send_response(200); self.end_headers()
HTTPServer(("", 81), Receiver).serve_forever()' 2>receiver.log &
disown
await curl -s -d x "$gateway:81"
example health 'notify set' phone https://ntfy.example.org "http://$gateway:81"

mkdir -m 777 proxy
example getting-started '-authenticate' 'https://.*ott='
example reference-web-ui 'ca show' '' /etc/nginx proxy
{
  echo 'user nginx; events {} http { access_log off; server { listen 8000;'
  block reference-web-ui proxy_pass | sed "s/10.0.0.1/${address[s1]}/"
  echo '} }'
} >proxy/nginx.conf
must steppe job run -detach - <<HCL
job "proxy" {
  $(pinned_to s1)
  task "nginx" {
    driver = "docker"
    config {
      image        = "nginx"
      network_mode = "host"
      volumes      = ["$work/proxy:/etc/nginx"]
    }
  }
}
HCL
proxied() { curl -sS -m 2 -H "X-Nomad-Token: $NOMAD_TOKEN" "http://${address[s1]}:8000/steppe/$1" "${@:2}"; }
until_text "nginx serves the UI" '<title>' proxied ui/ --compressed
expect_text "and the API" '"Name":"proxy"' proxied v1/jobs
expect_text "and WebSockets" '101 Switching' proxied v1/multiplex -i -H 'Connection: Upgrade' -H 'Upgrade: websocket' \
  -H 'Sec-WebSocket-Version: 13' -H "Sec-WebSocket-Key: $(printf %016d 0 | base64)"

example nodes 'node drain' 'complete' NODE_ID "$(node_id c1)"
host=c1 example reference-members 'cluster join' '' TOKEN "$(join_token client)"
example nodes 'member update' '' 'core pi' 'core c1'

join_hosts c2
power_off c2
example reference-clusters 'node replace' '' NODE "$(node_id c2)"
example reference-joining 'ca rotate' '' 'ca retire' 'ca retire -force'
end_test
