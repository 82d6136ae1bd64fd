#!/usr/bin/env bash
# (long) An artifact and a layer of the largest size go from the command line to a task.
disk_type=folder deadline_seconds=1500
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/limits.sh
bytes=$(limit kMaxFile)
[ "$(df --output=avail -B 1 /src/build | tail -n 1)" -gt $((bytes * 3 / 2)) ] || skip_test "it needs $((bytes * 3 >> 31)) GiB of free disk"

# $work is in memory.
disks=$(mktemp -d /src/build/largest-file-XXXXXX)
on_exit 'finish; rm -rf "$disks"'
for host in s1 c1; do
  mkdir "$host" "$disks/$host"
  ln -s "$disks/$host" "$host/lib"
done
client_settings='gc_disk_usage_threshold = 99' form_cluster s1 c1
must steppe node eligibility -disable "$(node_id s1)"

# The files are nearly all zeros. Freeing those blocks behind their writers changes no byte, and keeps the disk free.
free_zeros() {
  while sleep 2; do
    find "$disks" -type f -size +1G -printf '%s %p\n' 2>/dev/null | while read -r size file; do
      fallocate --dig-holes --length $((size - (64 << 20))) "$file" 2>/dev/null
    done
  done
}
free_zeros &
disown

# While its events show that the download advances, the wait for JOB does not count.
while_downloading() {
  local before='' now
  while now=$(events_of "$1") && [ "$now" != "$before" ]; do
    before=$now
    sleep 30
  done
}

make_program app 1
truncate -s $((bytes + 1)) app
refused "a larger file is refused" "may have $((bytes >> 30)) GiB" steppe content upload app
truncate -s "$bytes" app
content_job large exec $'command = "/bin/sh"\nargs = ["-c", "stat -c %s local/app; exec sleep 9999"]' 'artifact { source = "./app" }' \
  "ephemeral_disk { size = 300 }"
expect "the largest artifact is uploaded" steppe job run -detach large.hcl
while_downloading large
STEPPE_TEST_TRIES=3000 until_text "and reaches its task" "^$bytes\$" versions_of large || events_of large
must steppe job stop -purge large

# The layer's last file is all zeros, as the 1,024 bytes that end an archive are. So it is sparse behind that file's header.
mkdir -p root/bin image/blobs/sha256
cp /bin/busybox root/bin
header_end=$(($(tar -b 1 -cf - -C root bin | wc -c) - 512))
truncate -s $((bytes - header_end - 1024)) root/zeros
tar -b 1 -cf - -C root bin zeros | head -c $header_end >layer
truncate -s "$bytes" layer
# blob FILE TYPE: moves it into the image, and prints its descriptor.
blob() {
  local digest size
  digest=$(openssl dgst -sha256 -r "$1" | cut -d' ' -f1) size=$(stat -c %s "$1")
  mv "$1" "image/blobs/sha256/$digest"
  echo "{\"mediaType\": \"application/vnd.oci.image.$2\", \"digest\": \"sha256:$digest\", \"size\": $size}"
}
layer=$(blob layer layer.v1.tar)
jq --arg architecture "$(dpkg --print-architecture)" '{architecture: $architecture, os: "linux", rootfs: {type: "layers", diff_ids: [.digest]},
  config: {Cmd: ["/bin/busybox", "sh", "-c", "busybox stat -c %s /zeros; busybox sleep 9999"]}}' <<<"$layer" >config
echo "{\"schemaVersion\": 2, \"config\": $(blob config config.v1+json), \"layers\": [$layer]}" >manifest
echo "{\"schemaVersion\": 2, \"manifests\": [$(blob manifest manifest.v1+json)]}" >image/index.json
echo '{"imageLayoutVersion": "1.0.0"}' >image/oci-layout
expect "the largest layer is pushed" steppe container image push image large:1
image_job image steppe.internal/large:1
must steppe job run -detach image.hcl
while_downloading image
STEPPE_TEST_TRIES=3000 until_text "and its task has that file" "^$((bytes - header_end - 1024))\$" versions_of image || events_of image
end_test
