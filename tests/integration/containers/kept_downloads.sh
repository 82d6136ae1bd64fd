#!/usr/bin/env bash
# A node downloads an artifact once, also one that is wrong, and keeps what it needs for going back.
. "$(dirname "$0")/../lib/container.sh"
. /src/tests/integration/lib/moody_sources.sh
configure '' 'gc_interval = "1s"
  gc_disk_usage_threshold  = 100
  gc_inode_usage_threshold = 100'
SSL_CERT_FILE=$work/good.pem start_node
steppe namespace apply other >/dev/null
files=http://$node_ip:5010/files

fill() { head -c 1000000 /dev/urandom >"www/$1"; }
sum() { sha256sum <"www/$1" | cut -c1-64; }
# artifact URL [SHA256]
artifact() { printf 'artifact {\n source = "%s"\n destination = "local/file"\n mode = "file"\n%s\n}' "$1" "${2:+options { checksum = \"sha256:$2\" \}}"; }
# fetch JOB URL [SHA256 [GROUP]]: prints the file's digest.
fetch() { job "$1" "$(script 'sha256sum /local/file')" "$(artifact "$2" "${3:-}")" "${4:-}"; }
answers() { awk '$3 ~ /^.files/ {print $4}' requests | xargs; }

fill model; cp www/model www/moved
fetch three $files/model "$(sum model)" 'count = 3'
until_text "three tasks get one artifact" '^(complete ?){3}$' status_of three
fetch moved $files/moved "$(sum model)"
prints "and a fourth from a new address" moved "$(sum model)"
expect_text "by one download" '^200$' answers
space=other fetch foreign $files/model "$(sum model)"
space=other prints "another namespace" foreign "$(sum model)"
expect_text "downloads it for itself" '^200 200$' answers

mood fine
fetch tagged $files/model; prints "a file without a checksum" tagged "$(sum model)"
fetch same $files/model; prints "is kept by its ETag" same "$(sum model)"
fill model
fetch changed $files/model; prints "until that changes" changed "$(sum model)"
find "$data/alloc/.artifacts" -type f -size +100k -exec sh -c 'echo damage >>"$1"' _ {} \;
fetch damaged $files/model; prints "or the copy is damaged" damaged "$(sum model)"
expect_text "each with one request" '^200 304 200 200$' answers

mood fine; fill wrong
attempts=2 fetch wrong $files/wrong "$(sum moved)"
fails "a wrong checksum fails the task" wrong 'checksum does not match'
expect_text "after one download" '^200 304 304$' answers

mood cut; fill weak
fetch weak $files/weak "$(sum weak)"
prints "a checksum lets a download resume without a strong ETag" weak "$(sum weak)"
mood redirect; fill stored
fetch unchecked "https://$node_ip:5011/files/stored"
fails "a redirect to http is refused" unchecked 'from https to http'
fetch stored "https://$node_ip:5011/files/stored" "$(sum stored)"
prints "unless there is a checksum" stored "$(sum stored)"

# ---- Updates ----
mood fine; publish one; first=$(digest)
reverts=false
expect "a service runs" deploy '' "$(artifact $files/wrong "$(sum wrong)")"
setting=2 expect "and is updated" deploy '' "$(artifact $files/wrong "$(sum wrong)")"
expect_text "without a second download" '^200$' answers
mood fine
refused "a wrong checksum fails the deployment" 'Failed due to a download' deploy '' "$(artifact $files/model "$(sum model | rev)")"
expect_text "after one download" '^200 304 304$' answers

publish broken
refused "a broken build fails" 'Failed due to unhealthy' deploy
curl -s -X PUT "$STEPPE_ADDR/v1/client/gc"
steppe container image prune >/dev/null
expect_text "the image that has worked is not pruned" "${first:0:19}" steppe container image list
kill "$registry_pid"; mood fine
expect "so a revert needs no registry" steppe job revert app 1
expect_text "and no source" '^$' answers
until_text "then the broken build can go" "Removed .*$(digest)" steppe container image prune
end_test
