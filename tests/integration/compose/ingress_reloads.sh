#!/usr/bin/env bash
# (long) No name makes Caddy refuse its file. If an edit does, health says why, and the last file that it took is served.
# ingress_new_caddy.sh runs this in the quick suite, with $CADDY in place of Debian's.
[ $$ = 1 ] || /src/tools/stand_ins/debian.py /tmp/acme caddy pebble || exit 1
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/keepers.sh
form_cluster s1
use_stand_in_docker
must steppe namespace apply steppe
push_caddy

# The owner's edit is a mistake only where a route has a login.
steppe ingress enable -print -image steppe.internal/caddy:1 -acme-directory "https://$gateway:14000/dir" |
  sed 's/basicauth {/basicouth {/' >ingress.nomad.hcl
must steppe job run ingress.nomad.hcl

# site NAME TAGS [SCRIPT [FLAG...]]
site() {
  ports='port "http" { to = 80 }' member g "${3:-$(serve "$1")}" "service {
    name = \"$1\"
    port = \"http\"
    tags = [$2]
  }" | cat <(printf 'job "%s" {\nupdate { min_healthy_time = "0s" }\n' "$1") - <(echo '}') | steppe job run "${@:4}" -
}
ask() { curl -sSk -m 5 --resolve "$1:443:${address[s1]}" -w '%{http_code}' "https://$1/" | xargs; }

names=import,metrics,log,map,push,templates,tracing,tls,xn--bcher-kva.test
expect_text "a name that is not Punycode is refused" 'xn--0.test is not served: .*not Punycode' \
  not site words "\"steppe.https=$names,xn--0.test\""
for name in ${names//,/ }; do until_text "the name $name is served" '^words 200$' ask "$name"; done
expect_text "port 80 redirects it" '^308$' curl -s -H 'Host: log' -w '%{http_code}' "http://${address[s1]}"

in_ingress() { steppe alloc exec -namespace steppe -i=false -t=false -job ingress "$@"; }
authority=/data/caddy/pki/authorities/local
# trusts_root NAME
trusts_root() { curl -sS -m 5 --cacert <(in_ingress cat $authority/root.crt) --resolve "$1:443:${address[s1]}" "https://$1/"; }
expect_text "a new ingress has Steppe's root" '^words$' trusts_root xn--bcher-kva.test
expect_text "which has name constraints" 'DNS:internal' openssl x509 -noout -ext nameConstraints -in <(in_ingress cat $authority/root.crt)

rule="\"traefik.enable=true\", \"traefik.http.routers.wiki.rule=Host(\`wiki.test\`)\""
login="\"traefik.http.routers.wiki.middlewares=login\",
  \"traefik.http.middlewares.login.basicauth.users=ann:$(caddy/caddy hash-password --plaintext sesame)\""
upgrade='HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n'
must site echo '"steppe.https=echo.test"' "exec nc -ll -p 80 -e sh -c 'read -r line; printf \"$upgrade\"; exec cat'" -detach
until_text "a service takes WebSockets" 'echo.test .* served ' steppe ingress status
await openssl s_client -connect "${address[s1]}:443" -servername echo.test </dev/null
exec 7> >(openssl s_client -quiet -connect "${address[s1]}:443" -servername echo.test >socket.out 2>&1; cat >/dev/null)
printf 'GET / HTTP/1.1\r\nHost: echo.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n' >&7
await grep -q '^HTTP/1.1 101' socket.out
must site wiki "$rule" '' -detach
until_text "another job's name is added" '^wiki 200$' ask wiki.test
if [ -n "${CADDY:-}" ]; then # Debian's has no stream_close_delay.
  echo still-open >&7
  until_text "which closes no WebSocket" still-open cat socket.out
fi

expect_text "job run fails if Caddy refuses the file" 'wiki.test is not served: Caddy refuses .*basicouth' not site wiki "$rule, $login"
until_text "the job has a condition with the cause" 'caddyfile-refused: .*wiki.test.*basicouth' conditions_of wiki
until_text "so has the ingress" 'basicouth' not steppe health -namespace steppe
expect_text "the changed route has failed" 'wiki.test .* failed ' steppe ingress status
expect_text "the others are still served" 'https://metrics .* served ' steppe ingress status

must on s1 sync -f /srv
power_off s1
power_on s1
until_text "after a reboot, the ingress has the last file that it took" '^words 200$' ask metrics
until_text "and the route has still failed" 'wiki.test .* failed ' steppe ingress status

# The volume of an earlier release has a root that Caddy has made.
must in_ingress sh -c "rm -r $authority /data/caddy/certificates/local; cp -r ${authority%local}dotless $authority; rm $authority/intermediate.*"
expect "the file that ships is restored" steppe ingress enable -replace
until_text "the route is served" 'wiki.test .* served ' steppe ingress status
until_text "with its login" '^401$' ask wiki.test
until_text "and the conditions end" '^0$' query 'conditions?namespace=*' '[.. | objects | select(.Kind == "caddyfile-refused")] | length'

until_text "Caddy's root stays, and the checklist offers another" 'steppe ingress enable -rotate-root' steppe cluster checklist
expect "which that command installs" steppe ingress enable -rotate-root
until_text "names have certificates from it" '^words$' trusts_root xn--bcher-kva.test
until_text "and the item is gone" '^0$' query operator/checklist '[.Items[] | select(.Name == "root")] | length'
end_test
