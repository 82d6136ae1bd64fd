#!/usr/bin/env bash
# (long) A Compose project on a device goes back as a whole if a service crashes, or its check fails, after the verdict.
. "$(dirname "$0")/../lib/site.sh"
form_cluster s1
must steppe node eligibility -disable "$(node_id s1)"
client_settings='edge = true
  edge_ping_interval = "2s"' join_hosts c1

# release NAME: the project has no data, which would keep the device from going back.
# The api crashes once /alloc/crash exists, and its check fails once /alloc/sick does.
release() {
  cat >compose.yaml <<YAML
name: kiosk
x-steppe: {probation: 1h}
services:
  db: {image: "busybox:1", init: true, command: sleep 9999}
  migrate: {image: "busybox:1", command: "true", depends_on: [db]}
  web: {image: "busybox:1", init: true, command: sleep 9999, environment: {V: $1}}
  api:
    image: busybox:1
    init: true
    command: sh -c 'until [ -e /alloc/crash ]; do sleep 0.2; done; exit 3'
    restart: unless-stopped
    environment: {V: $1}
    healthcheck: {test: "test ! -e /alloc/sick", interval: 1s, retries: 1, timeout: 20s}
    depends_on: {migrate: {condition: service_completed_successfully}}
YAML
  steppe compose up
}
at() { steppe compose exec -T "$1" sh -c "$2"; }
releases() { echo "$(at api 'echo $V') $(at web 'echo $V')"; }

must release one
must release two
until_text "a new version is on probation" 'c1 +online +1 +1 +current +On probation' steppe job devices kiosk
at api 'touch /alloc/crash'
sleep 60 # shorter trouble is one incident
until_text "repeated crashes count against it" 'on c1: Version 1 failed its probation: task "api" crashed' \
  steppe job devices kiosk
until_text "both services go back" '^one one$' releases
until_text "the version is no longer stable" '^false$' query job/kiosk '.Stable | tostring'

expect_text "the same file is tried again" 'Version 1 has failed, so the project is deployed again' release two
must at api 'touch /alloc/sick'
until_text "a failing check is shown" 'On probation: group "api": its .* check fails' steppe job devices kiosk
sleep 60 # the least time for which a Compose check may fail
until_text "and counts if it lasts" 'on c1: Version 2 failed its probation: group "api"' steppe job devices kiosk
until_text "both services go back again" '^one one$' releases
expect_text "the unchanged service has run all the time" '^1$' \
  query job/kiosk/allocations 'map(select(.TaskGroup == "db")) | length'

must release four
expect "a command that fails" not steppe compose run -T web false
expect_text "sends no device back" '^four four$' releases
end_test
