#!/usr/bin/env bash
# (long) After a failed `up` the old services keep their secrets, and the next `up` tries again.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
form_cluster s1
inside() { steppe alloc exec -i=false -t=false -task "$1" "$(steppe compose ps | awk -v s="$1" '$1 == s {print $2; exit}')" sh -c "$2"; }
ids() { steppe compose ps | awk -v s="$1" '$1 == s {print $2}'; }

mkdir retry
cd retry || exit 1
echo PW=good >.env
cat >compose.yaml <<'YAML'
x-small: &small
  image: busybox:1
  stop_signal: SIGKILL
  environment: [PW]
  volumes: [./data:/data]
services:
  migrate:
    <<: *small
    command: sh -c 'touch /data/ran; test $$PW = good -a ! -e /data/locked'
  web:
    <<: *small
    command: sleep 9999
    secrets: [pw]
    healthcheck: {test: "test ! -e /tmp/ill", interval: 1s, retries: 1}
    depends_on:
      migrate: {condition: service_completed_successfully}
  extra: {image: busybox:1, stop_signal: SIGKILL, command: sleep 9999, profiles: [extra], volumes: [extra:/data]}
volumes: {extra: {}}
secrets:
  pw: {environment: PW}
YAML
expect_text "ps shows a passing check" '^web .* running \(healthy\)' steppe compose up -profile extra
web=$(ids web)
expect_text "a running service stays without its profile" '^extra .* running' steppe compose up
expect_text "and run works beside it" '^hello' steppe compose run -T --no-deps web echo hello
must steppe alloc signal -s KILL "$(ids extra)"
until_text "without restart, a killed service stays down" '^extra .* failed' steppe compose ps
must steppe compose stop web
expect "start does not wait for it" timeout 60 "$bin/steppe" compose start web
web=$(ids web)
must steppe compose stop extra
must inside web 'touch /data/kept /data/locked'
expect_text "up names a service that it removes" 'Services that are removed: extra' not steppe compose up
must inside web 'rm /data/locked'
expect_text "up runs a failed migration again" '^migrate .* completed' steppe compose up
expect_text "but not once more" 'Nothing has changed' steppe compose up
expect "and replaces nothing else for it" test "$web" = "$(ids web)"

must inside web 'rm /data/ran'
must steppe alloc restart -all-tasks "$(ids migrate)"
until_text "alloc restart runs a migration again that has ended well" '^ran$' inside web 'ls /data'

good=$(query job/retry .Version)
echo PW=wrong >.env
expect "a wrong secret fails the migration" not steppe compose up
must steppe alloc restart "$web"
# shellcheck disable=SC2016 # the container expands it
until_text "the old service restarts with its own values" '^good good$' inside web 'echo $PW $(cat /run/secrets/pw)'
expect "and job revert has them too" steppe job revert retry "$good"
echo PW=good >.env
expect_text "the right secret is that version again" 'Nothing has changed' steppe compose up
must inside web 'touch /tmp/ill'
until_text "ps shows a failing check" '^web .* running \(unhealthy\)' steppe compose ps
echo 'services: {other: {image: busybox:1}}' >other.yaml
expect_text "another project of that name is refused" 'none of its services \(migrate, web\).*-p does that' \
  not steppe compose up -f other.yaml -p retry

must steppe operator snapshot save before.snap
sed -i 's/sleep 9999$/sleep 8888/' compose.yaml
must steppe compose up
must steppe operator snapshot restore before.snap
web_has_ended() { query job/retry/allocations '[.[] | select(.ID | startswith("'"$web"'")).ClientStatus] | join(" ")'; }
until_text "a restored allocation ends" complete web_has_ended
states() { steppe compose ps | awk 'NR > 1 {print $1, $4}' | xargs; }
until_text "and ps has one row for each service" '^migrate completed web running$' states
mkdir -p data
echo yes >data/locked
refused "a release that fails by its files says how to mend them" 'A revert leaves the files' steppe compose up
expect_text "down -v names the volume of a removed service" 'retry_extra stays on node' steppe compose down -v
end_test
