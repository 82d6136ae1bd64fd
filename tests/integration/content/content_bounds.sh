#!/usr/bin/env bash
# Abandoned uploads are listed and give way, and old tags can be pruned.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
. /src/tests/integration/lib/content.sh
form_cluster s1 s2
leader=$(leader_name) follower=s2
[ "$leader" != s2 ] || follower=s1
talk_to $follower

upload_id() { printf '%032d' "$1"; }
# begin_upload NUMBER MEGABYTES [NAMESPACE]
begin_upload() {
  head -c "${2}000000" /dev/zero | must api "content/upload/$(upload_id "$1")?begin=true&namespace=${3:-team}" -f -X PUT --data-binary @-
}
# last_written TIME: dates all uploads.
last_written() { must on "$leader" sh -c "touch -d '$1' /var/lib/steppe/content/uploads/*"; }

must steppe quota apply - <<<$'name = "small"\nlimit {\nregion = "global"\nregion_limit {\nstorage { content = 3 }\n}\n}'
must steppe namespace apply -quota small team
make_program app 1 2
begin_upload 1 2
last_written '1 hour'
expect_text "any server lists an upload" "^upload://$(upload_id 1) +upload .* unfinished" steppe content list -namespace team
expect_text "but not to another namespace" '^No content$' steppe content list
expect_text "which cannot remove it" 'not found' steppe content remove "upload://$(upload_id 1)"
expect_text "one that is under way keeps its share of the quota" 'exhausted.*unfinished uploads' steppe content upload -namespace team app
last_written '1 minute ago'
expect_text "an abandoned one gives way" '^steppe://' steppe content upload -namespace team app

begin_upload 2 1
must steppe content remove -namespace team "upload://$(upload_id 2)"
expect "an upload can be removed" test -z "$(uploads_on "$leader")"

begin_upload 3 1 default
must on "$leader" sh -c 'for n in $(seq 255); do touch "$(echo /var/lib/steppe/content/uploads/*003)f${n}f"; done'
last_written '1 minute ago'
expect_text "256 abandoned uploads keep no other out" '^steppe://' steppe content upload app
must on "$leader" sh -c 'rm /var/lib/steppe/content/uploads/*'

begin_upload 4 1
must on "$leader" sh -c 'fallocate -l $(($(df --output=avail -m /srv | tail -n 1) - 600))M /var/lib/steppe/content/uploads/*'
last_written '1 minute ago'
make_program app 2 2
expect_text "nor does one that fills the store" '^steppe://' steppe content upload app

for version in 1 2 3 4; do
  make_image "image-$version" $version 1
  must steppe container image push "image-$version" "web:v$version"
done
image_job web steppe.internal/web:v1 '' "$(pinned_to $follower)"
must steppe job run web.hcl
await prints web "version 1"
expect_text "-keep is required" 'how many tags stay' steppe content prune web
expect_text "pruning spares a job's tag" 'Kept steppe.internal/web:v1: a version of job web' steppe content prune -keep 2 web
expect_text "and the last ones" '^v1 v3 v4$' query content 'map(select(.Kind == "image").Name | split(":")[1]) | sort | join(" ")'
end_test
