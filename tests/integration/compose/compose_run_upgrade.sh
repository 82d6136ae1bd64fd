#!/usr/bin/env bash
# (long) During an upgrade from release 0.3.0, `compose run` works or says why not, and `up` removes that release's one-off group.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/previous_release.sh
unpack_release 8d28505e
old=$work/8d28505e/usr/bin/steppe
for host in s1 c1; do program[$host]=$old; done
steppe() { "${program[s1]}" "$@" </dev/null; }
compose() { "$bin/steppe" compose "$@" </dev/null; }
upgrade() {
  stop_agent_on "$1"
  program[$1]=$bin/steppe
  start_agent_on "$1"
  await in_group shop db true
}
form_cluster s1 c1
close_node s1

mkdir -p shop/pages pair
echo page >shop/pages/index.html
cat >shop/compose.yaml <<'YAML'
services:
  db: {image: "busybox:1", command: httpd -f -h /pages, stop_signal: SIGKILL, volumes: [./pages:/pages], environment: [WORD]}
YAML
echo WORD=secret >shop/.env
echo 'services: {a: {image: "busybox:1", command: sleep 9999, stop_signal: SIGKILL}}' >pair/compose.yaml
cd shop || exit 1
must steppe compose up
must steppe compose up -f ../pair/compose.yaml -instances 2
for name in first second; do must steppe compose run -d --name $name db sleep 9999; done
refused "with an old leader, run says what to do" 'upgrade the servers' compose run db true

upgrade s1
# shellcheck disable=SC2016 # the container expands these
expect_text "an old node gives it the network, the binds and the secrets" '^page page secret$' \
  compose run db sh -c 'echo $(wget -qO- db) $(cat /pages/index.html) $WORD'
refused "but not the network of one instance" 'upgrade the node' compose run -f ../pair/compose.yaml a true

upgrade c1
until_text "an upgraded node does" '^Address' compose run -f ../pair/compose.yaml a nslookup -type=a a
db=$(compose ps -q db)
expect_text "stop removes an old one-off group" '^Stopped first$' compose stop first
expect_text "and so does up" 'One-off containers that are removed: second' compose up
expect_text "which leaves only the service" '^db$' query job/shop '.TaskGroups | map(.Name) | join(" ")'
expect_text "as it ran" "^$db$" compose ps -q db
end_test
