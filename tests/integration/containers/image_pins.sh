#!/usr/bin/env bash
# A job's version runs the digests that it has recorded: when a tag moves, in a revert, and without the registry.
. "$(dirname "$0")/../lib/container.sh"
. /src/tests/integration/lib/moody_sources.sh
configure "registry \"$node_ip:5010\" { plain_http = true }"
start_node
plan() { app "$@" | steppe job plan -; }
task_field() { curl -s "$STEPPE_ADDR/v1/job/app" | jq -r ".TaskGroups[0].Tasks[0].$1"; }

expect_text "a new cluster pins" 'pin-images +on' steppe cluster settings
expect_text "one setting changes alone" 'pin-images +on' steppe cluster settings kept-pulls=1GiB
refused "a size needs its unit" 'with its unit' steppe cluster settings kept-pulls=5

publish one
expect "a job with a tag runs" deploy
expect_text "its version has the digest of the index" "^$(digest)\$" task_field ImagePin.Digest
expect_text "beside its text" '^app$' task_field Config.image
expect_text "alloc status shows the tag" '^Image += docker.io/library/app:latest$' steppe alloc status "$(alloc_of app)"
exits "a plan sees no drift" 0 plan
expect_text "and a run says so" 'Nothing has changed' deploy

publish broken
expect_text "a plan shows a moved tag" "Digest: +\"sha256:.*\" => \"$(digest)\"" plan
expect "an instance is added" steppe job scale app 2
expect_text "and runs the version's build" '^oneone$' builds
refused "a run deploys the moved tag" 'app has moved to sha256:' deploy
until_text "auto_revert succeeds" '^3 successful' deployment
until_text "with the former build" '^(one)+$' builds

publish two
steppe job stop app >/dev/null
expect "a stopped job starts again" steppe job start app
expect_text "with the build that it had" '^(one)+$' builds
expect_text "redeploy takes the new build" 'app has moved to' steppe job redeploy app
expect_text "and keeps the job's source" '^job "app"' steppe job inspect -hcl app
expect_text "a second one does nothing" 'No tag has moved' steppe job redeploy app
kill "$registry_pid"
setting=2 refused "without the registry a run fails" 'was not looked up' deploy
setting=2 expect "unless it follows no tag" deploy '' 'meta { steppe_pull = "missing" }'
expect_text "so the redeployed build stays" '^two$' builds
refused "a redeploy needs the registry" 'was not looked up' steppe job redeploy app
expect "a revert does not" steppe job revert app 3
expect_text "and runs its version's build" '^oneone$' builds
start_registry $mirror

expect "force_pull" deploy 'force_pull = true'
publish three
steppe alloc restart "$(running_alloc app)" >/dev/null
until_text "follows the tag at a restart" '^three$' builds

home='mount = [{ source = "data", target = "/data" }]'
expect "a task has a home" deploy "$home"
publish four
setting=2 expect_text "another change does not upgrade it" 'keeps its digest because it has a home' deploy "$home"
expect "redeploy does" steppe job redeploy app
expect_text "to the tag's build" '^four$' builds

# shellcheck disable=SC2016 # for the job
image='app:${attr.cpu.arch}' expect_text "a name that depends on the node says so" 'is not pinned: its name depends' plan
image=steppe.internal/app:1 refused "an image that was never pushed is refused" 'container image push' deploy

mood shy
image=$node_ip:5010/library/app
# shellcheck disable=SC2016 # for the job
auth='auth = { username = "ada", password = "${PASSWORD}" }'
template='template {
  data        = "PASSWORD=word"
  destination = "secrets/env"
  env         = true
}'
expect_text "credentials from a template need a running task" 'run the job again then' deploy "$auth" "$template"
: >requests
image=$node_ip:5012/library/app plan "$auth" "$template" >/dev/null 2>&1
no_match "which lends them to no other registry" Basic requests
expect "but to its own" deploy "$auth" "$template"
expect_text "so the next version is pinned" "^$(digest)\$" task_field ImagePin.Digest
end_test
