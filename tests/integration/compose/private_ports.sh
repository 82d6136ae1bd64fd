#!/usr/bin/env bash
# Only the ingress reaches the port of a label or a login that it serves, only members reach a private port, and other teams see no hashes.
# With the argument "outages", also across restarts, and routes that are not reached have their conditions.
[ $$ = 1 ] || /src/tools/stand_ins/debian.py /tmp/acme caddy pebble || exit 1
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/keepers.sh
ipv6_prefix=fd96::
ip addr add fd96::254/64 dev lan nodad
client_settings='bridge_network_subnet_ipv6 = "fd97::/64"' form_cluster s1 c1
use_stand_in_docker
for space in steppe other; do must steppe namespace apply $space; done
push_caddy
close_node c1
must steppe ingress enable -image steppe.internal/caddy:1 -acme-directory "https://$gateway:14000/dir"

# shellcheck disable=SC2016 # it is the bcrypt hash of "sesame"
hash='$2a$04$abcdefghijklmnopqrstuuinwY/tkBVrn3xrxQI/TgnMHhkvl85RW'
mkdir site
printf 'FROM busybox:1\nEXPOSE 80\n' >site/Dockerfile
cat >site/compose.yaml <<YAML
services:
  web:
    build: .
    stop_signal: SIGKILL
    command: sh -c "echo secret >/tmp/index.html; exec httpd -f -h /tmp -r role-web"
    labels:
      steppe.https: \$NAME.test/open
      traefik.http.routers.a.rule: Host(\`\$NAME.test\`)
      traefik.http.routers.a.middlewares: login,strip
      traefik.http.middlewares.strip.stripprefix.prefixes: /api/,/index.html
      traefik.http.middlewares.login.basicauth.users: ann:${hash//$/\$\$}
  db:
    image: busybox:1
    stop_signal: SIGKILL
    command: sh -c "echo rows >/tmp/index.html; exec httpd -f -h /tmp -r role-db"
    ports: ["5432:80"]
    x-steppe: {private_ports: [80]}
YAML
up() { (cd site && NAME=$1 steppe compose up -p "$1" "${@:2}"); }
must up near -detach
await runs_on near s1 s1
open_node c1
close_node s1
must up far -detach
await runs_on far c1 c1
open_node s1
must steppe job run -detach -namespace other - <<HCL
job "stranger" {
  type = "system"
  $(member g 'exec httpd -f -r stranger' '' 'identity { env = true }
    template {
      destination = "local/tags"
      data        = "{{ range service \"plain\" }}{{ .Tags }}{{ end }}"
      change_mode = "noop"
    }')
}
HCL
# plain_job NAME [SETTING]: prints a job with a login.
plain_job() {
  printf 'job "%s" {\n%s\n%s\n}\n' "$1" "$(pinned_to c1)" "$(ports='port "http" { to = 80 }' member g "$(serve plain)" "
    $([ $# = 1 ] || meta "private_ports=$2")
    service {
      name = \"$1\"
      port = \"http\"
      tags = [\"traefik.http.routers.a.rule=Host(\`plain.test\`)\", \"traefik.http.routers.a.middlewares=login\",
              \"traefik.enable=true\", \"traefik.http.middlewares.login.basicauth.users=ann:$hash\"]
      check {
        type     = \"tcp\"
        interval = \"1s\"
        timeout  = \"1s\"
      }
    }")"
}
refused "a wrong label is refused" '"htp" is no port' steppe job run - <<<"$(plain_job plain htp)"
# Its login comes later, by an update in place.
must steppe job run -detach - <<<"$(plain_job plain | sed 's/"traefik.http.routers.a.middlewares=login",//')"

fetch=/src/tests/integration/programs/fetch_page.py
ask() { curl -sSk -m 5 --resolve "$1:443:${address[s1]}" -u ann:sesame "https://$1/${2:-}"; }
port_of() { query "service/$1-web" '.[0].Port'; }
# beside HOST WORDS COMMAND...: runs it in the network of the process whose command line has these words.
beside() { on "$1" nsenter -n -t "$(on "$1" pgrep -nf "^(httpd.*)?$2")" "${@:3}"; }
addresses_of() { beside "$1" "$2" ip -j addr show eth0 | jq -r '.[0].addr_info[] | .local + if .scope == "link" then "%eth0" else "" end'; }
closed() { expect_text "$1" '^closed$' "${@:2}"; }

for name in near far; do until_text "the ingress reaches $name, at the port that its image exposes" '^secret$' ask $name.test; done
until_text "a prefix with a slash is stripped" '^secret$' ask far.test api/index.html
for host in s1 c1; do await beside $host stranger true; done
far=$(port_of far) near=$(port_of near)
for c1 in 10.96.0.11 fd96::c1; do
  until_text "$c1: the ingress is admitted" '^secret$' beside s1 'caddy run' $fetch $c1 "$far"
  for host in s1 c1; do
    until_text "$c1: a task of $host reaches the members' port" '^rows$' beside $host stranger $fetch $c1 5432
    closed "and not the label's" beside $host stranger $fetch $c1 "$far"
    closed "nor does a program on its host's network" on $host $fetch $c1 "$far"
  done
  for port in 5432 "$far"; do closed "$c1: another host does not reach $port" $fetch $c1 "$port"; done
done

must ip route add 172.26.64.0/20 via 10.96.0.11
read -r web _ < <(addresses_of c1 role-web)
closed "another host does not reach the container's address" $fetch "$web" 80
closed "nor does its own" on c1 $fetch "$web" 80
until_text "its project does" '^secret$' beside c1 role-db $fetch "$web" 80
for own in $(addresses_of c1 role-web); do closed "another task does not reach $own" beside c1 stranger $fetch "$own" 80; done

read -r caddy _ < <(addresses_of s1 'caddy run')
must beside s1 stranger sh -c "ip addr add $caddy/32 dev eth0; ip neigh flush all"
closed "the ingress's address is of no use to another task" beside s1 stranger $fetch 10.96.0.1 "$near" "$caddy"
must beside s1 stranger ip addr del "$caddy/32" dev eth0
must on s1 ip neigh flush to "$caddy"

until_text "the ingress serves a job file's route" '^plain$' ask plain.test
plain=$(query "allocation/$(live_in plain g ID)" '.AllocatedResources.Shared.Ports[0].Value')
expect_text "whose port is open to Traefik" '^plain$' $fetch 10.96.0.11 "$plain"
must steppe job run -detach - <<<"$(plain_job plain)"
until_text "until it has a login" '^closed$' $fetch 10.96.0.11 "$plain"
sleep 3 # The check runs again.
expect_text "which its check still reaches, and the ingress serves" '^plain$' ask plain.test
for job in plain far; do lacks "health has nothing against $job" login-bypassed conditions_of $job; done
# The agent would restore its tables.
kill -STOP "$(agent_on c1)"
must on c1 nft flush ruleset
closed "a reload of the firewall opens no port" $fetch "$web" 80
kill -CONT "$(agent_on c1)"
in_stranger() { NOMAD_NAMESPACE=other in_group stranger g "$1"; }
# shellcheck disable=SC2016 # the task expands it
token=$(in_stranger 'echo $NOMAD_TOKEN')
for path in services service/far-web; do
  NOMAD_TOKEN=$token expect_text "/v1/$path hides the hash from another team" 'users=hidden:' api $path
  expect_text "and not from its own" 'users=ann:' api $path
done
for path in catalog/services health/service/plain; do
  until_text "so does Consul's $path" 'users=hidden:' on c1 curl -sS -H "X-Consul-Token: $token" "127.0.0.1:8500/v1/$path"
done
until_text "and a template" 'users=hidden:' in_stranger 'cat /local/tags'

plain_job copy http:ingress >copy.hcl
expect_text "a second job for a name needs consent" 'plain.test is in use by the job plain' \
  steppe job run -detach -accept share-name copy.hcl
until_text "status says so too" 'plain.test .* plain .* served .*the job copy shares' steppe ingress status

# A refused route that may guard the whole name closes the project's routes.
must steppe job run -detach - <<<"$(plain_job guard http:open | sed 's/plain.test/near.test/; s/middlewares=login",/middlewares=sso", "traefik.http.routers.a.priority=9",/')"
until_text "the ingress refuses a project's routes" 'near.test .* near .* refused ' steppe ingress status
closed "and the port of its login stays closed" $fetch 10.96.0.1 "$near"
must steppe job stop -purge -detach guard
until_text "until they are served again" '^secret$' ask near.test
if [ "${1:-}" != outages ]; then
  refused "stopping the ingress would open the ports of logins" turn-off-protection:ingress steppe ingress disable </dev/null
  refused "also by its job" turn-off-protection:ingress steppe job stop -yes -namespace steppe ingress </dev/null
  must steppe ingress disable -yes
  until_text "without the ingress, a label's port is open to another proxy" '^secret$' $fetch 10.96.0.11 "$far"
  NOMAD_TOKEN=$token until_text "which gets the hashes" 'users=ann:' api service/far-web
  closed "a members' port is not" $fetch 10.96.0.11 5432
  end_test
fi

close_node s1
cat >compose.yaml <<'YAML'
services:
  web:
    image: busybox:1
    command: sh -c "echo local >/tmp/index.html; exec httpd -f -h /tmp"
    ports: ["127.0.0.1:8080:80"]
    labels: {steppe.https: local.test}
YAML
must steppe compose up -p local
until_text "beside a label, a port for 127.0.0.1 answers" '^local$' on c1 $fetch 127.0.0.1 8080
closed "and the label's stays closed" $fetch 10.96.0.11 "$(port_of local)"
sed -i '/ports:/d; s/local.test/portless.test/' compose.yaml
refused "up says when an image exposes no port" 'the image exposes none' steppe compose up -p portless
must steppe job stop -purge -detach portless
steppe alloc port-forward "$(live_in far web ID)" 8081:to_image_web >forward.log 2>&1 &
disown
until_text "port-forward passes the filter" '^secret$' $fetch 127.0.0.1 8081

must steppe cluster settings private-ports=off
until_text "without the setting, the label's port is open" '^secret$' $fetch 10.96.0.11 "$far"
until_text "so is the container's address" '^secret$' $fetch "$web" 80
for own in $(addresses_of c1 role-web); do until_text "also to a task, at $own" '^secret$' beside c1 stranger $fetch "$own" 80; done
closed "the members' port is not" $fetch 10.96.0.11 5432
must steppe cluster settings private-ports=on
until_text "the setting closes it under its task" '^closed$' $fetch 10.96.0.11 "$far"

must on c1 nft "table inet outer { chain c { type filter hook prerouting priority -300; iifname eth0 tcp dport $far drop; }; }"
until_text "a blocked port is relayed" 'far.test .* served \(relayed\)' steppe ingress status
until_text "so its name answers" '^secret$' ask far.test
must on c1 nft flush ruleset
until_text "after a reload of the firewall, it is served directly again" 'far.test .* served  ' steppe ingress status
closed "and the port is still closed" $fetch 10.96.0.11 "$far"

stays_private() {
  STEPPE_TEST_TRIES=600 until_text "$1, the ingress is admitted" '^secret$' beside s1 'caddy run' $fetch 10.96.0.11 "$far"
  until_text "so are members" '^rows$' on s1 $fetch 10.96.0.11 5432
  for port in 5432 "$far"; do closed "and port $port is closed to others" $fetch 10.96.0.11 "$port"; done
}
table_on() { on "$1" nft -a list table inet steppe-private | grep -m 1 handle; }
stop_agent_on s1 KILL
stop_agent_on c1 KILL
stays_private "without agents"
must on s1 nft delete table bridge steppe-private
must beside s1 stranger sh -c "ip addr add $caddy/32 dev eth0; ip neigh flush all"
until_text "it is the bridge's table that stops a false address" '^secret$' beside s1 stranger $fetch 10.96.0.1 "$near" "$caddy"
must beside s1 stranger ip addr del "$caddy/32" dev eth0
must on s1 ip neigh flush to "$caddy"
must on c1 sh -c 'nft list ruleset | nft -c -f -' # Hosts save their rules in this form.

before=$(table_on c1)
start_agent_on c1
is_rewritten() { [ "$(table_on c1)" != "$before" ]; }
await is_rewritten
stays_private "after a restart without servers"
must on c1 sync -f /srv
power_off c1
power_on c1
stays_private "after a boot without servers"

start_agent_on s1
await node_is s1 ready
must steppe alloc stop -detach -namespace steppe "$(NOMAD_NAMESPACE=steppe live_in ingress ingress ID)"
until_text "an ingress that is down is the job's condition" 'route-unreachable: .*far.test.*port 443 of node s1' conditions_of far
closed "and opens no port" $fetch 10.96.0.11 "$far"
end_test
