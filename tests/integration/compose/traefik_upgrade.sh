#!/usr/bin/env bash
# (long) (host) Sites behind Traefik, and their logins, outlast the upgrade that turns private ports on.
# shellcheck disable=SC2016,SC2034,SC2154 # the libraries read and set these variables
peers=traefik images="busybox postgres traefik" harness=site
[ ! -d /cache ] || [ $$ = 1 ] || /src/tools/stand_ins/debian.py /tmp/acme caddy pebble || exit 1
. "$(dirname "$0")/../lib/service_peers.sh"
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/previous_release.sh
for commit in d5656ca0 8d28505e; do unpack_release $commit; done
for host in s1 c1; do program[$host]=$work/d5656ca0/usr/bin/steppe; done
steppe() { "${program[s1]}" "$@" </dev/null; }
switch_to() {
  stop_agent_on "$1"
  program[$1]=$2
  start_agent_on "$1"
  await node_is "$1" ready
}
form_cluster s1 c1
use_stand_in_docker

# The manual's two Traefiks, the second on another port. The projects are in a namespace that they may not read.
must steppe var put nomad/jobs/shop password=sesame
must steppe job run -detach /src/docs/examples/shop.nomad.hcl
must steppe job run -detach /src/docs/examples/traefik.nomad.hcl
sed 's/8080/8081/; s/"--entrypoints.*/& "--providers.nomad.namespaces=team",/' /src/docs/examples/traefik-nomad.nomad.hcl >second.hcl
must steppe job run -detach second.hcl
for space in steppe team; do must steppe namespace apply $space; done
cat >compose.yaml <<'YAML'
services:
  web:
    image: busybox:1
    command: sh -c "echo secret >/tmp/index.html; exec httpd -f -h /tmp"
    expose: [80]
    labels:
      traefik.enable: "true"
      traefik.http.routers.a.rule: Host(`$NAME.test`)
      traefik.http.routers.a.middlewares: login
      traefik.http.middlewares.login.basicauth.users: ann:$$2a$$04$$abcdefghijklmnopqrstuuinwY/tkBVrn3xrxQI/TgnMHhkvl85RW
YAML
await eval '[ "$(live shop ID | wc -w) $(live traefik ID | wc -w) $(live traefik-nomad ID | wc -w)" = "4 2 2" ]'
for host in c1 s1; do
  close_node s1
  close_node c1
  open_node $host
  sed "s/routers\.a/routers.$host/" compose.yaml >$host.yaml
  NAME=$host must steppe compose up -namespace team -f $host.yaml -p $host
done

by_traefik() { curl -sS -m 5 -H "Host: $1.test" "${@:2}" "http://${address[s1]}:8081/"; }
at_port() { /src/tests/integration/programs/fetch_page.py "${address[$1]}" "$(query "service/$1-web?namespace=team" '.[0].Port')"; }
allocations() { query 'allocations?namespace=*' 'map(select(.Namespace != "steppe").ID) | sort | join(" ")'; }
# Traefik goes on with what it has read, so it must read the tags anew.
sites_work() {
  for id in $(live traefik-nomad ID); do await steppe alloc restart "$id"; done
  until_text "$1, Traefik serves the manual's job" 'from PostgreSQL' curl -sS -m 5 "http://${address[s1]}:8080/"
  for host in s1 c1; do
    until_text "and the project on $host" '^secret$' by_traefik $host -u ann:sesame
    expect_text "with its login" '^401' by_traefik $host
  done
}
sites_work "before the upgrade"
first=$(allocations)

switch_to s1 "$bin/steppe"
switch_to c1 "$work/8d28505e/usr/bin/steppe"
expect_text "the upgrade has turned private ports on" '^private-ports +on' steppe cluster settings
sites_work "with private ports, and a node of release 0.3.0"

push_caddy
must steppe ingress enable -image steppe.internal/caddy:1 -acme-directory "https://$gateway:14000/dir"
for host in s1 c1; do
  until_text "the ingress serves the project on $host" '^secret$' \
    curl -sSk -m 5 --resolve "$host.test:443:${address[s1]}" -u ann:sesame "https://$host.test"
  until_text "whose port closes" '^closed$' at_port $host
done
expect_text "the manual's job keeps its ports" 'from PostgreSQL' curl -sS -m 5 "http://${address[s1]}:8080/"
must steppe ingress disable -yes
sites_work "once the ingress is disabled"

switch_to c1 "$bin/steppe"
sites_work "with all nodes upgraded"
expect_text "no allocation was replaced" "^$first$" allocations
end_test
