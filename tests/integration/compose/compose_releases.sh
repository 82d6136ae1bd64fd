#!/usr/bin/env bash
# (long) A release that crashes goes back by itself unless it has data, and a wait for secrets after a reboot is explained.
. "$(dirname "$0")/../lib/site.sh"
form_cluster s1 c1
must steppe node eligibility -disable "$(node_id s1)"

# release WEB DB: the commands of the two services.
release() {
  cat >compose.yaml <<YAML
name: shop
services:
  web: {image: "busybox:1", init: true, command: "$1", environment: [PW]}
  db: {image: "busybox:1", init: true, command: "$2", restart: "on-failure:1", volumes: [/rows], depends_on: [web]}
YAML
  steppe compose up
}
at() { steppe compose exec -T "$1" sh -c "$2"; }
kept_layers() { on c1 find "$work/c1" /var/lib -maxdepth 6 -name '*.kept' | wc -l; }

echo PW=sesame >.env
must release 'sleep 1111' 'sleep 2222'
must at db 'echo row >/rows/one'
expect "up fails for a service that keeps crashing" not release false 'sleep 2222'
until_text "the release before it runs again" 'sleep 1111' at web ps
until_text "and is stable" true query job/shop .Stable
good=$(query job/shop .Version)

refused "with data, up names the way back" "job revert shop $good" release 'sleep 1111' false
until_text "and so does health" "job revert shop $good" eval 'steppe health; true'
expect "but nothing goes back unasked" test "$(query job/shop .Version)" = $((good + 1))
must steppe job revert shop "$good"
until_text "that command brings the service back" '^row$' at db 'cat /rows/one'

until_text "a service stays failed after its retries" '^db .* failed' eval "at db 'killall -KILL sleep'; steppe compose ps"
must release 'sleep 1111' 'sleep 2222'
expect "until the next up" at db true

cat >front.yaml <<'YAML'
name: front
services:
  web:
    image: busybox:1
    init: true
    command: sleep 3333
    deploy: {update_config: {order: start-first}}
    restart: "no"
  helper: {image: "busybox:1", command: "true"}
YAML
must steppe compose up -f front.yaml
must steppe compose exec -f front.yaml -T web touch /old
sed -i 's/sleep 3333/"false"/' front.yaml
expect "up fails for a release that starts first, and crashes" not steppe compose up -f front.yaml
expect "and the old one has not stopped" steppe compose exec -f front.yaml -T web test -e /old
sed -i 's/"false"/sleep 4444/' front.yaml
must steppe compose up -f front.yaml
until_text "a good one takes over" 'sleep 4444' steppe compose exec -f front.yaml -T web ps
must steppe compose down -p front

cat >kiosk.yaml <<'YAML'
name: kiosk
services:
  app: {image: "busybox:1", init: true, command: sleep 9999, environment: [PW]}
YAML
expect_text "up tells a project for every node how to start without servers" 'edge = true' \
  steppe compose up -f kiosk.yaml -every-node
must on c1 sync
power_off s1
power_off c1
power_on c1
await grep -rq 'needs its secrets from a server' c1/agent.log
power_on s1
until_text "the service starts when a server is back" sesame steppe compose exec -f kiosk.yaml -T app env
until_text "and has said what it waited for" 'needs its secrets from a server' events_of kiosk

echo '  radio: {image: "busybox:1", devices: [/dev/ttyUSB77]}' >>kiosk.yaml
refused "a missing device is named before anything starts" 'needs a node that has /dev/ttyUSB77' \
  steppe compose up -f kiosk.yaml -p radio

expect "the node has writable layers" test "$(kept_layers)" -gt 0
for name in shop kiosk; do must steppe compose down -p $name; done
until_text "which go with their allocations" '^0$' eval 'steppe system gc >/dev/null; kept_layers'
end_test
