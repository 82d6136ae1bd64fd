#!/usr/bin/env bash
# (long) The servers keep the outside images of edge nodes: updates are deltas, and a dropped digest strands no device.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/outside_registry.sh
form_cluster s1
must steppe node eligibility -disable "$(node_id s1)"
client_settings='edge = true'
join_hosts c1

# As Quay does, the registry forgets the manifests that lose their tag.
rebuild() { rm -r outside/docker/registry/v2/repositories/web/_manifests; publish "$@"; }
files_lacking() { comm -23 <(ls "image-$1/blobs/sha256") <(files_on s1) | xargs; }

publish 1 10 amd64 arm64
image_job web "$outside/web:live"
sed -i -e '1a type = "system"' -e '/migrate/d' web.hcl
must steppe job run web.hcl
await prints web "version 1"
until_text "the servers keep both architectures" '^$' files_lacking 1
expect "the device has uploaded no layer" test "$(ip -s -j link show to-c1 | jq '.[0].stats64.rx.bytes')" -lt 1000000

rebuild 2 10
before=$(wire_bytes to-c1)
must steppe job run web.hcl
await prints web "version 2"
cost=$(($(wire_bytes to-c1) - before))
expect "a changed layer of 10 MB costs $cost bytes" test $cost -lt 500000

rebuild 3 20
join_hosts c2
await runs_on web c1 c2
until_text "a new device runs the dropped digest" '^version 2$' versions_of web
must steppe job revert web 0
until_text "and goes back to one that it never had" '^version 1$' versions_of web

must steppe cluster settings kept-pulls=2MiB
must steppe job run web.hcl
until_text "an image above the limit comes from its registry" '^version 3$' versions_of web
rebuild 4
join_hosts c3
until_text "health says when that is dropped" 'digest of .* is gone.*job redeploy web' conditions_of web
must steppe job redeploy -detach web
await runs_on web c1 c2 c3
until_text "and its advice works" '^version 4$' versions_of web
end_test
