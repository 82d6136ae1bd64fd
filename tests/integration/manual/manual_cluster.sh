#!/usr/bin/env bash
# The manual's commands about members, access and the UI's proxy work as written on a secure cluster.
images="busybox nginx"
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/manual.sh
form_cluster s1 c1
example clusters 'server members' 's1.global.*alive'
example upgrading 'finalize' ''
example configuration 'rack.hcl' 'valid' /etc/steppe.d "$work/s1/config" 'sudo systemctl' :

example security 'policy apply' 'Secret ID'
example security 'token/onetime' '"SecretID"' '</dev/null' '</dev/null | jq -r .OneTimeToken.OneTimeSecretID >once' ... "'\$(cat once)'"
example security 'keyring generate' '' OLD_KEY "$(query agent/keyring/list '.Keys | keys[0]')"

example joining 'token create' '' 'revoke ID' "revoke $(steppe cluster token list | awk 'NR == 2 {print $1}')"
steppe cluster ca show >steppe-ca.crt
host=c1 token=$NOMAD_TOKEN example joining 'context add' home 10.0.0.1 "${address[s1]}"
example joining 'context env' 'env:NOMAD_ADDR' 'ssh root@HOST' sudo '| Out-String | Invoke-Expression' ''

python3 -c 'from http.server import *
class Receiver(BaseHTTPRequestHandler):
    def do_POST(self): self.rfile.read(int(self.headers["Content-Length"])); self.send_response(200); self.end_headers()
HTTPServer(("", 81), Receiver).serve_forever()' 2>receiver.log &
disown
await curl -s -d x "$gateway:81"
example health 'notify set' phone https://ntfy.example.org "http://$gateway:81"

mkdir proxy
example web-ui '-authenticate' 'https://.*ott='
example web-ui 'ca show' '' /etc/nginx proxy
{
  echo 'user nginx; events {} http { access_log off; server { listen 8000;'
  block web-ui proxy_pass | sed "s/10.0.0.1/${address[s1]}/"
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

example clusters 'node drain' 'complete' NODE_ID "$(node_id c1)"
host=c1 example members 'cluster join' '' TOKEN "$(join_token client)"
example members 'member update' '' 'core pi' 'core c1'

join_hosts c2
power_off c2
example clusters 'node replace' '' NODE "$(node_id c2)"
example joining 'ca rotate' '' 'ca retire' 'ca retire -force'
end_test
