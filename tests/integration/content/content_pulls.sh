#!/usr/bin/env bash
# An outside image crosses the link once. With its registry gone, a drain, a scale-up and a revert work.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
. /src/tests/integration/lib/content.sh
outside=$gateway:5001
# shellcheck disable=SC2034 # lib/site.sh reads it
agent_settings=$(printf 'plugin "docker" {\nconfig {\nregistry "%s" { plain_http = true }\n}\n}' $outside)
printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: %s}}\nhttp: {addr: "%s"}\n' "$work/outside" $outside >outside.yml
docker-registry serve outside.yml >outside.log 2>&1 &
registry=$!
disown
form_cluster s1 c1 c2

# publish VERSION [MEGABYTES]: moves the tag `live` of the outside registry.
publish() {
  local top digest
  make_image "image-$1" "$1" "${2:-1}"
  top=$(jq -r '.manifests[0].digest' "image-$1/index.json")
  for digest in $(jq -r '.config.digest, .layers[].digest' "image-$1/blobs/${top/://}"); do
    must curl -fsS -T "image-$1/blobs/${digest/://}" \
      "$(curl -fsS -X POST -o /dev/null -w '%header{location}' "http://$outside/v2/web/blobs/uploads/")&digest=$digest"
  done
  must curl -fsS -T "image-$1/blobs/${top/://}" -H 'Content-Type: application/vnd.oci.image.manifest.v1+json' \
    "http://$outside/v2/web/manifests/live"
}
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

must steppe container settings -kept-pulls=0
until_text "the owner can turn the copies off" '^No content$' steppe content list
end_test
