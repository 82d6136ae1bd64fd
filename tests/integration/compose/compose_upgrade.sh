#!/usr/bin/env bash
# Projects of the previous release keep what is in their images' VOLUMEs, and its ingress is protected and renewed.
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
refused "an older server's answer is not taken for a prediction" 'too old for -without' "$bin/steppe" health -without c1

mkdir shop
cd shop || exit 1
printf 'FROM busybox:1\nVOLUME /a/deep/one /data /z\n' >Dockerfile
cat >compose.yaml <<'YAML'
services:
  db: {build: ., command: httpd -f -h /z, stop_signal: SIGKILL, volumes: [./data:/data], labels: {steppe.https: "import:80"}}
YAML
for host in c1 s1; do
  close_node s1
  close_node c1
  open_node $host
  must steppe compose up -p "on-$host"
  must in_task "on-$host" 'echo deep >/a/deep/one/rows; echo z >/z/index.html; sync -f /z'
done
must steppe namespace apply steppe
push_caddy
must steppe ingress enable -detach -image steppe.internal/caddy:1 -acme-directory "https://$gateway:14000/dir"

power_off c1
stop_agent_on s1
for host in s1 c1; do program[$host]=$bin/steppe; done
start_agent_on s1
power_on c1
rows() { in_task "$1" 'cat /a/deep/one/rows /z/index.html' | xargs; }
until_text "a node that boots into this release keeps the rows" '^deep z$' rows on-c1
until_text "a running service gets a home for them" 'on-s1_db_at_a.deep.one' steppe job status on-s1
must in_task on-s1 'echo later >>/a/deep/one/rows; touch /tmp/first'
must steppe alloc restart "$(live on-s1 ID)"
await in_task on-s1 'test ! -e /tmp/first'
expect_text "and keeps them at a restart" '^deep later z$' rows on-s1

visit_import() { curl -sSk -m 5 --resolve "import:443:${address[s1]}" https://import/; }
until_text "the old ingress serves a name that is a word of the Caddyfile" '^z$' visit_import
until_text "and says so" 'https://import .* served' steppe ingress status
expect "enable takes a setting without -replace" steppe ingress enable -email ops@example.org
expect_text "and renews the job" 'caddy.sh' steppe job inspect -namespace steppe ingress
until_text "which serves the name" '^z$' visit_import
end_test
