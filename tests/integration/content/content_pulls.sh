#!/usr/bin/env bash
# An outside image crosses the link once. With its registry gone, a drain, a scale-up and a revert work.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/outside_registry.sh
form_cluster s1 c1 c2

# The base layer is the largest file.
base_downloads() { grep -c "\"GET /v2/web/blobs/sha256:$(ls -S image-1/blobs/sha256 | head -n 1) " outside.log; }
count_is() { [ "$(live web ID | wc -w)" = "$1" ]; }

publish 1
image_job web "$outside/web:live" '' $'count = 2\nconstraint { distinct_hosts = true }'
must steppe job run web.hcl
await prints web "version 1"
expect_text "two nodes download a layer once" '^1$' base_downloads
expect_text "the cluster keeps the image" "^$outside/web@sha256:.* pull .* web +stored" steppe content list
publish 2
must steppe job run web.hcl
await prints web "version 2"

# The second server is a follower. It runs one image that it downloads, and one that another node brings.
received() { ip -s -j link show to-s2 | jq '.[0].stats64.tx.bytes'; }
join_hosts s2
await has_files_of s2 s1
for pulled in 20:s2 21:c1; do
  before=$(received) size=${pulled%:*}
  publish "$size" "$size"
  for host in "${pulled#*:}" s2; do
    image_job once "$outside/web:live" '' "$(pinned_to "$host")"
    must steppe job run once.hcl
  done
  await has_files_of s2 s1
  layer=$(stat -c %s "image-$size"/blobs/sha256/* | sort -n | tail -n 1)
  expect "a host that is server and node receives a layer once ($pulled)" test $((($(received) - before) / layer)) = 1
done
must steppe job stop -purge once
must steppe node eligibility -disable "$(node_id s2)"

kill $registry
drained=$(live web NodeName | cut -d' ' -f1)
must steppe node drain -enable -yes "$(node_id "$drained")"
await count_is 2
expect "a drain moves the job to a node that never had the image" prints web "version 2"
join_hosts c3
must steppe job scale web 3
await count_is 3
expect "a new node runs it too" prints web "version 2"
must steppe job revert web 0
await prints web "version 1"
ok "a revert runs the first image"

must steppe namespace apply team
image_job web "$(query content 'map(select(.Kind == "pull"))[0].Name')"
NOMAD_NAMESPACE=team must steppe job run -detach web.hcl
team_events() { query 'job/web/allocations?namespace=team' '.[].TaskStates[]?.Events[].DisplayMessage'; }
until_text "another namespace gets nothing by the digest" 'Failed to pull' team_events

must steppe cluster settings kept-pulls=off
until_text "the owner can turn the copies off" '^No content$' steppe content list
end_test
