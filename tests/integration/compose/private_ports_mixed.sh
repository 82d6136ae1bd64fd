#!/usr/bin/env bash
# (long) With private ports on, a node of the previous release breaks no route, and health names what it leaves open.
[ $$ = 1 ] || /src/tools/stand_ins/debian.py /tmp/acme caddy pebble || exit 1
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/previous_release.sh
need_previous_package
must dpkg-deb -x "$previous_package" previous
for host in s1 c1; do program[$host]=$work/previous/usr/bin/steppe; done
steppe() { "${program[s1]}" "$@"; }
form_cluster s1 c1
use_stand_in_docker

cat >compose.yaml <<'YAML'
services:
  web:
    image: busybox:1
    command: sh -c "echo secret >/tmp/index.html; exec httpd -f -h /tmp"
    expose: [80]
    labels:
      traefik.http.routers.a.rule: Host(`$NAME.test`)
      traefik.http.routers.a.middlewares: login
      traefik.http.middlewares.login.basicauth.users: ann:$$2a$$04$$abcdefghijklmnopqrstuuinwY/tkBVrn3xrxQI/TgnMHhkvl85RW
YAML
for host in s1 c1; do
  close_node s1
  close_node c1
  open_node $host
  NAME=$host must steppe compose up -p $host
done
must steppe namespace apply steppe
push_caddy
must steppe ingress enable -image steppe.internal/caddy:1 -acme-directory "https://$gateway:14000/dir"

upgrade() {
  stop_agent_on "$1"
  program[$1]=$bin/steppe
  start_agent_on "$1"
}
at_port() { /src/tests/integration/programs/fetch_page.py "${address[$1]}" "$(query "service/$1-web" '.[0].Port')"; }
both_are_served() {
  for host in s1 c1; do
    until_text "$1 serves the project on $host" '^secret$' \
      curl -sSk -m 5 --resolve "$host.test:443:${address[c1]}" -u ann:sesame "https://$host.test"
    until_text "and status says so" "$host.test .* served " steppe ingress status
  done
}

upgrade s1
until_text "an upgraded cluster is told of the setting" 'login-bypassed: .*private-ports=on' conditions_of s1
until_text "and its ports are as they were" '^secret$' at_port s1
await steppe operator cluster finalize
must steppe cluster settings private-ports=on
until_text "the setting closes the port of a running project" '^closed$' at_port s1
both_are_served "the ingress on the old node"
until_text "health names the old node's port" 'login-bypassed: .*of node c1 is open, since that node' conditions_of c1
until_text "and its tasks" 'login-bypassed: .*admits all tasks of node c1' conditions_of s1

upgrade c1
until_text "the upgraded node closes its port" '^closed$' at_port c1
until_text "and no login is left open" '^0$' query conditions '[.Conditions[] | select(.Kind == "login-bypassed")] | length'
both_are_served "the same ingress"
end_test
