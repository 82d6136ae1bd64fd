#!/usr/bin/env bash
# (long) Only the registry's own refusal keeps a task from the node's copy. Portals, limits and silent mirrors are events.
. "$(dirname "$0")/../lib/container.sh"
. /src/tests/integration/lib/moody_sources.sh
plain=$node_ip:5010; secure=$node_ip:5011
configure "pull_activity_timeout = \"4s\"
  registry \"$plain\" { plain_http = true }
  registry \"$secure\" { ca_file = \"$work/good.pem\" }
  registry \"mirrored.test\" {
    mirrors      = [\"http://$node_ip:5013\", \"http://$node_ip:5012\"]
    mirrors_only = true
  }"
start_node
# pull JOB REGISTRY [CONFIG]: prints the build of the image.
pull() { job "$1" "$(image=$2/library/app script 'cat /version')
  ${3:-}"; }
# falls_back MOOD REGISTRY REASON
falls_back() {
  mood "$1"; pull "$1" "$2"
  prints "in the mood $1 the node's copy is used" "$1" '^one$'
  until_text "and an event says why" "copy of the image is used: .*$3" events_of "$1"
}

publish one
mood tags-only; pull pinned $plain
prints "a pinned image comes from a registry that has it only by its tag" pinned '^one$'
steppe cluster settings pin-images=off >/dev/null
mood fine; pull secure $secure
prints "an image comes by TLS" secure '^one$'

falls_back stranger $secure certificate
falls_back page $plain 'is it a portal'
falls_back proxy $plain 403
falls_back limited $plain 'quota is used up'
mood withdrawn; pull withdrawn $plain
fails "the registry's own refusal counts" withdrawn 'the image is withdrawn'

mood limited; pull waiting $plain
until_text "a long wait is an event, also for a date" 'tries again in 2m0s: .*quota is used up' events_of waiting
steppe job stop -detach waiting >/dev/null

publish two
mood redirect; pull stored $secure
prints "blobs may come from a store on plain HTTP" stored '^two$'
expect_text "as they did" ':5012 GET /v2/library/app/blobs' cat requests

mood shy; pull shy $plain 'auth = { username = "ada", password = "word" }'
prints "a registry that challenges only at /v2/" shy '^two$'

mood fine; pull unlisted $node_ip:5012
fails "a registry without TLS is refused, with the setting" unlisted 'plain_http = true'
driver=podman pull unverified $node_ip:5012 'auth = { tls_verify = false }'
prints "which tls_verify = false replaces" unverified '^two$'

pull first mirrored.test
prints "a silent mirror is passed over" first '^two$'
until_text "with an event" "mirror $node_ip:5013 is passed over" events_of first
expect_text "the next one is told the registry" 'manifests/latest\?ns=mirrored.test' cat requests
pull second mirrored.test
prints "a later pull" second '^two$'
no_match "does not wait for it" 'passed over' <(events_of second)
end_test
