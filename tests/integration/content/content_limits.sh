#!/usr/bin/env bash
# (long) The largest manifests and the folder with the most files are stored and run, and the most uploads are under way.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/limits.sh
disk_size=16G form_cluster s1 c1
talk_to c1
unset NOMAD_TLS_SERVER_NAME
must steppe node eligibility -disable "$(node_id s1)"

# large_image NAME LAYERS MANIFEST-BYTES ENTRIES
large_image() { must python3 -B /src/tests/integration/programs/large_image.py "$@"; }
# runs NAME JOB IMAGE OUTPUT
runs() {
  image_job "$2" "steppe.internal/$3"
  must steppe job run -detach "$2.hcl"
  until_text "$1" "^$4\$" versions_of "$2" || events_of "$2"
}
# v2 PATH [CURL-ARGUMENT...]: prints the status and the beginning of the answer.
v2() { curl -sS -m 60 --cacert "$NOMAD_CACERT" -u "user:$NOMAD_TOKEN" -o answer -w '%{http_code} ' "$NOMAD_ADDR/v2/$1" "${@:2}"; head -c 300 answer; }

pushed_bytes=$(limit kMaxManifestInCommit) entries=$(limit kMaxReferences) layers=$(limit kMaxLayers)
large_image wide 2 "$pushed_bytes" "$entries"
expect "the largest manifest is pushed, in an index with the most entries" steppe container image push wide wide:1
runs "and runs" wide wide:1 '2 layers'
large_image wider 2 0 $((entries + 1))
refused "one more entry is refused" "may list $entries entries" steppe container image push wider wide:2
large_image larger 2 $((pushed_bytes + 1)) 1
refused "and one more byte" "larger than $((pushed_bytes >> 20)) MiB" steppe container image push larger wide:2

large_image deep "$layers" 0 1
must steppe container image push deep deep:1
runs "an image with the most layers runs" deep deep:1 "$layers layers"
large_image deeper $((layers + 1)) 0 1
must steppe container image push deeper deep:2
image_job deeper steppe.internal/deep:2
must steppe job run -detach deeper.hcl
until_text "and none with more" "more than $layers layers" events_of deeper
must steppe job stop -detach deeper

# Its layers are in the repository already.
manifest_bytes=$(limit kMaxManifest)
put_manifest() {
  large_image "manifest-$1" 2 "$1" 1
  v2 wide/manifests/3 -X PUT -H 'Content-Type: application/vnd.oci.image.manifest.v1+json' \
    --data-binary "@$(find "manifest-$1" -size "$1c")"
}
expect_text "the registry takes the largest manifest" '^201 ' put_manifest "$manifest_bytes"
expect_text "and returns it" "^$manifest_bytes\$" eval 'v2 wide/manifests/3 >/dev/null; stat -c %s answer'
runs "which runs" largest wide:3 '2 layers'
expect_text "a larger one is refused" '^413 ' put_manifest $((manifest_bytes + 1))

# A folder in it counts as a file.
files=$(limit kMaxFilesInFolder)
mkdir -p tree/d{1..100}
printf '#!/bin/sh\necho $(($(find local/ | wc -l) - 1)) files\nexec sleep 9999\n' >tree/app
chmod +x tree/app
awk -v count=$((files - 101)) 'BEGIN { for (n = 0; n < count; n++) { file = "tree/d" (n % 100 + 1) "/" n; print n >file; close(file) } }'
deadline_seconds=600 content_job tree exec 'command = "local/app"' 'artifact { source = "./tree" }' 'ephemeral_disk { size = 2000 }'
expect "the folder with the most files is uploaded" steppe job run -detach tree.hcl
STEPPE_TEST_TRIES=3000 until_text "and its task has them all" "^$files files\$" versions_of tree || events_of tree
touch tree/more
refused "one more is refused" "may have $files files" steppe content upload tree

uploads=$(limit kMaxUploadsOfOwner)
begin_uploads() {
  curl -sS --cacert "$NOMAD_CACERT" -H "X-Nomad-Token: $NOMAD_TOKEN" -X PUT -d piece -w ' %{http_code}\n' \
    "$NOMAD_ADDR/v1/content/upload/$(letters 28 0)$1?begin=true"
}
expect_text "the most uploads are under way" "^$uploads\$" eval "begin_uploads '[1001-$((1000 + uploads))]' | grep -c ' 200\$'"
expect_text "one more has to wait" "$uploads uploads are under way.* 429" begin_uploads 9999
end_test
