#!/usr/bin/env bash
# The ingress serves three spellings of tags, closes what it does not understand, and says why a name has no certificate.
[ $$ = 1 ] || /src/tools/stand_ins/debian.py /tmp/acme caddy pebble || exit 1
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/advice.sh
form_cluster s1 c1
use_stand_in_docker
start_authority
point_names "${address[s1]}" {own,fabio,traefik}.example.org {wiki,more}.internal
point_names "${address[c1]}" astray.example.org
for space in steppe other; do must steppe namespace apply $space; done

# site NAME TAGS [SERVICE-LINES] [FLAG...]: its pages / and /admin/ have its name.
site() {
  steppe job run "${@:4}" - <<HCL
job "$1" {
  update { min_healthy_time = "1s" }
  meta { host = "own.example.org" }
  group "g" {
    network {
      mode = "bridge"
      port "http" { to = 80 }
    }
    service {
      name = "$1"
      port = "http"
      tags = [$2]
      ${3:-}
    }
    task "t" {
      driver       = "docker"
      kill_signal  = "SIGKILL"
      config {
        image = "busybox:1"
        args  = ["sh", "-c", "mkdir -p /www/admin; echo $1 | tee /www/index.html >/www/admin/index.html; exec httpd -f -h /www"]
      }
      resources { memory = 32 }
    }
  }
}
HCL
}
status_of() { visit "$@" -o /dev/null -w '%{http_code}\n'; }
on_https_page() { STEPPE_ADDR=$NOMAD_ADDR NODE_EXTRA_CA_CERTS=$NOMAD_CACERT node /src/agent/ui/tests/https.js "$@"; }
in_ingress() { steppe alloc exec -namespace steppe -i=false -t=false -job ingress "$@"; }

must site older '"none"' '' -detach -namespace other
# shellcheck disable=SC2016 # the node expands it
expect_text "without the ingress, job run says what a tag needs" 'needs .*steppe ingress enable' site own '"steppe.https=${NOMAD_META_host},wiki.internal,wiki.internal/admin public"'
expect_text "a bad setting is refused" 'must be a URL' not steppe ingress enable -acme-directory example.org
push_caddy
expect "the web UI enables the ingress" on_https_page enable "https://$gateway:14000/dir" "$work/pebble.pem"
until_text "a tag gives a name" '^own$' visit own.example.org
until_text "a private name has a certificate" '^own$' visit wiki.internal -k
in_ingress cat /data/caddy/pki/authorities/local/root.crt >own-authority.pem
expect_text "from the ingress's own authority" '^own$' curl -sS --cacert own-authority.pem https://wiki.internal
for source in 203.0.113.7 100.64.0.7; do
  must ip addr add $source/32 dev lan
  must on s1 ip route add $source dev eth0
done
expect_text "it refuses a public address" '^403$' status_of wiki.internal -k --interface 203.0.113.7
expect_text "but not at a path that says so" '^own$' visit wiki.internal/admin/ -k --interface 203.0.113.7
expect_text "a public name answers that address" '^own$' visit own.example.org --interface 203.0.113.7
expect_text "and a VPN's address is private" '^own$' visit wiki.internal -k --interface 100.64.0.7
expect_text "the admin API has no port" '^443 80$' in_ingress sh -c "netstat -ltn | sed -n 's/.*:\([0-9]\+\) .*LISTEN.*/\1/p' | sort -u | xargs"

router=traefik.http.routers
hash=$(/tmp/acme/usr/bin/caddy hash-password --plaintext sesame)
must site fabio '"urlprefix-fabio.example.org/shop strip=/shop"' 'canary_tags = ["canary"]' -detach
must site traefik "\"traefik.enable=true\", \"$router.open.rule=Host(\`traefik.example.org\`)\",
  \"$router.staff.rule=Host(\`traefik.example.org\`) && PathPrefix(\`/index\`)\", \"$router.staff.middlewares=login\",
  \"traefik.http.middlewares.login.basicauth.users=ann:$hash\",
  \"$router.admin.rule=Host(\`traefik.example.org\`) && PathPrefix(\`/admin\`)\", \"$router.admin.middlewares=sso@file\"" '' -detach
until_text "Fabio's tag is read, and its prefix stripped" '^fabio$' visit fabio.example.org/shop/
expect_text "another path is not passed on" '^404$' status_of fabio.example.org/
until_text "Traefik's rule is read" '^traefik$' visit traefik.example.org
expect_text "its login is asked for" '^401$' status_of traefik.example.org/index.html
expect_text "and accepted" '^traefik$' visit traefik.example.org/index.html -u ann:sesame
for path in admin/ /admin/ x/../admin/ %61dmin/; do
  expect_text "/$path has an unknown middleware, and is closed" '^403$' status_of "traefik.example.org/$path" --path-as-is
done
until_text "health says why" 'route-refused: The route traefik.example.org/admin .*"sso@file" is not defined' conditions_of traefik
expect "job run fails for such a route" not site unknown "\"traefik.enable=true\", \"$router.x.rule=Host(\`traefik.example.org\`) && PathPrefix(\`/x\`)\", \"$router.x.middlewares=sso@file\""
must steppe job stop -purge -detach unknown

expect_text "an older job of another namespace cannot take a name" 'own.example.org/admin is not served: the namespace default has' \
  site older '"steppe.https=own.example.org/admin"' '' -namespace other
expect_text "which its holder still serves" '^own$' visit own.example.org/admin/

expect_text "job run says why a name has no certificate" '^https://nowhere.example.org \(no new certificate: the authority says' \
  site lost '"steppe.https=nowhere.example.org,astray.example.org"'
until_text "so does health" 'certificate-missing: There is no certificate for nowhere.example.org: the authority says' conditions_of lost
until_text "with what the challenges met" 'astray.example.org: the authority says: .*10.96.0.11.*Point the DNS record' conditions_of lost
until_text "and it names a record that points to another node" 'name-misdirected: .*astray.example.org points to node c1' conditions_of lost
until_text "a name that resolves to the ingress is noted" '^ingress$' query 'ingress?job_id=fabio' '.Jobs[].Routes[].Probe.Resolved'
point_names 203.0.113.9 fabio.example.org
sed -i '/ traefik.example.org$/d' "$work/names"
point_names 203.0.113.9
# Caddy logs this before the first attempt for a name, and not before those that it repeats by itself.
first_orders() { steppe alloc logs -namespace steppe -stderr -job ingress | grep -c 'acquiring lock.*nowhere.example.org'; }
before=$(first_orders)
must site more '"steppe.https=more.internal"' '' -detach
until_text "another job adds a name" '^more$' visit more.internal -k
expect "which orders nothing for the failing one" test "$before" -gt 0 -a "$before" = "$(first_orders)"
expect "the restart that health advises needs no terminal" pasted certificate-missing 'job lost' 'job restart'
has_ordered_again() { [ "$(first_orders)" -gt "$before" ]; }
await has_ordered_again
expect_text "status lists the names of all namespaces" 'own.example.org/admin +other +older +older +taken' steppe ingress status
must steppe acl policy apply other - <<<'namespace "other" { policy = "write" }'
token=$(steppe acl token create -name other -policy other -t '{{.SecretID}}')
expect_text "and to a tenant only its own" '^older$' jq -r '[.Jobs[].JobID] | join(" ")' <(steppe ingress status -token "$token" -json)
expect_text "who cannot read the routes' variable" 'Permission denied' not steppe var get -token "$token" -namespace steppe nomad/jobs/ingress

cat >compose.yaml <<'YAML'
services:
  web: {image: busybox:1, stop_signal: SIGKILL, command: httpd -f -p 80, labels: {steppe.https: "blog.internal:${PORT:-80}"}}
YAML
PORT=81 must steppe compose up -p blog -detach
until_text "status says that a wrong port leaves no instance" 'blog.internal .* unreachable .*no healthy instance' steppe ingress status
lacks "and not of a route that has one" 'fabio.*no healthy' steppe ingress status
expect "up fails if another namespace has its name" not steppe compose up -p blog -namespace other
cp "$work/out" taken.out
expect "and says so" grep -q 'blog.internal is not served: the namespace default has' taken.out
must steppe compose down -p blog
must steppe job stop -purge -detach -namespace other blog

until_text "a name that now leads elsewhere is named" 'name-misdirected: .*no longer resolves to the ingress, but to 203.0.113.9' conditions_of fabio
until_text "and one that is gone from DNS" 'traefik.example.org .*its name no longer resolves($| *;)' steppe ingress status

steppe ingress enable -print | sed 's/No service has this name/Nobody home/' >ingress.nomad.hcl
must steppe job validate ingress.nomad.hcl
no_match "its job needs no shutdown_delay" shutdown_delay must.out
sed 's/^job "ingress"/job "proxy"/' ingress.nomad.hcl >proxy.nomad.hcl
expect_text "unlike another job" 'has a shutdown_delay' steppe job validate proxy.nomad.hcl
expect "the owner can change the job" steppe job run ingress.nomad.hcl
until_text "which takes effect" 'Nobody home' curl -s "http://${address[s1]}"
expect_text "a new setting would lose that change" 'give -replace' not steppe ingress enable -email ops@example.org
expect "the web UI keeps it too" on_https_page edited

issued=$(certificates_issued)
expect_text "disable prints the command with the settings" \
  'ingress enable -image steppe.internal/caddy.* -acme-directory https://.* -acme-ca acme-ca.pem' steppe ingress disable -yes
lacks "no name is served then" ' served ' steppe ingress status
until_text "its conditions end" '^0$' query 'conditions?pending=true' '[.. | objects | select(.JobID == "lost")] | length'
expect "and enabled again" steppe ingress enable
until_text "with the owner's change" 'Nobody home' curl -s "http://${address[s1]}"
until_text "the name has its holder again" '^own$' visit own.example.org/admin/
expect "and no certificate was ordered again" test "$issued" = "$(certificates_issued)"
end_test
