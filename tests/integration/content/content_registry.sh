#!/usr/bin/env bash
# skopeo, podman and `container image push` store images in the cluster, which keeps them to their namespace.
[ $$ = 1 ] || /src/tools/stand_ins/debian.py /cache/stand-ins/registry-clients skopeo podman || exit 1
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
. /src/tests/integration/lib/content.sh
form_cluster s1 s2 c1
must steppe namespace apply team
own=$(token_with own 'namespace "default" { capabilities = ["submit-job"] }')
other=$(token_with other 'namespace "team" { policy = "write" }')
reader=$(token_with reader 'namespace "default" { policy = "read" }')

# A client's port leads to the servers.
host=${address[c1]}:4646
clients=/cache/stand-ins/registry-clients
mkdir -p .config/containers certificates
echo '{"default": [{"type": "insecureAcceptAnything"}]}' >.config/containers/policy.json
cp "$NOMAD_CACERT" certificates/ca.crt
printf '[storage]\ndriver = "vfs"\ngraphroot = "%s"\nrunroot = "%s"\n' "$work/podman" "$work/podman-run" >storage.conf
cat >containers.conf <<CONF
[engine]
cgroup_manager = "cgroupfs"
events_logger = "none"
lock_type = "file"
tmp_dir = "$work/podman-tmp"
helper_binaries_dir = ["$clients/usr/lib/podman"]
[network]
network_config_dir = "$work/podman-networks"
CONF
export REGISTRY_AUTH_FILE=$work/auth.json CONTAINERS_CONF=$work/containers.conf CONTAINERS_STORAGE_CONF=$work/storage.conf
client() { LD_LIBRARY_PATH=$(echo $clients/usr/lib/*-linux-gnu) PATH=$clients/usr/bin:$PATH "$@"; }
skopeo() { client command skopeo --tmpdir "$work" "$@"; }
podman() { client command podman "$@"; }
trusting=(--cert-dir certificates)
# v2 TOKEN PATH [CURL-ARGUMENT...] prints the status and the body.
v2() { curl -sS -m 60 --cacert "$NOMAD_CACERT" -u "user:$1" -o body -D headers -w '%{http_code} ' "https://$host/v2/$2" "${@:3}"; head -c 400 body; }
header() { tr -d '\r' <headers | sed -n "s/^$1: //Ip"; }

make_image one 1 2 amd64 arm64
expect_text "a wrong token does not log in" 'invalid username/password' \
  skopeo login "${trusting[@]}" -u user -p 00000000-0000-0000-0000-000000000000 "$host"
must skopeo login "${trusting[@]}" -u user -p "$own" "$host"
expect "skopeo pushes two platforms with zstd layers" skopeo copy -q --all --dest-cert-dir certificates \
  --dest-compress-format zstd oci:one "docker://$host/default/app:1"
expect_text "and lists the tag" '"1"' skopeo list-tags "${trusting[@]}" "docker://$host/default/app"
expect "and pulls all of it" skopeo copy -q --all --src-cert-dir certificates "docker://$host/default/app:1" oci:back
expect_text "with zstd layers" 'tar\+zstd' grep -rhas 'tar+zstd' back/blobs
image_job app steppe.internal/app:1 '' $'count = 3\nconstraint { distinct_hosts = true }'
must steppe job run app.hcl
until_text "a job runs it on every node" '^version 1$' versions_of app

must steppe acl policy apply anonymous - <<<'namespace "default" { capabilities = ["list-jobs", "read-job", "read-fs"] }'
push_as() { skopeo copy -q --dest-cert-dir certificates "$@" oci:one "docker://$host/default/open:1"; }
expect "an anonymous policy allows a pull without a login" \
  skopeo copy -q --src-no-creds --src-cert-dir certificates "docker://$host/default/app:1" oci:open
expect "but no push" not push_as --dest-no-creds
expect "a login still pushes" push_as
expect "and a wrong token still fails" not skopeo login "${trusting[@]}" -u user -p wrong "$host"
must skopeo delete "${trusting[@]}" "docker://$host/default/open:1"
must steppe acl policy delete anonymous

expect "podman pulls it" podman pull -q "${trusting[@]}" "$host/default/app:1"
expect "and pushes it under a name of one word" podman push -q "${trusting[@]}" "$host/default/app:1" "$host/copy:1"
expect_text "and lists it" 'copy +1' podman search "${trusting[@]}" --list-tags "$host/copy"
must podman tag "$host/default/app:1" localhost/built:7
expect_text "steppe pushes an image of the local podman" '^Pushed steppe.internal/built:7' \
  client steppe container image push localhost/built:7
expect "skopeo deletes an image" skopeo delete "${trusting[@]}" "docker://$host/copy:1"
expect_text "which is then unknown" '^404 .*MANIFEST_UNKNOWN' v2 "$own" copy/manifests/1
expect_text "and no image that a job needs" 'a version of job app needs it' skopeo delete "${trusting[@]}" "docker://$host/default/app:1"

make_image two 2
expect_text "a layout without a name is refused" 'give NAME:TAG' steppe container image push two
expect_text "a layout is pushed" '^Pushed steppe.internal/app:2' steppe container image push two app:2
must skopeo copy -q oci:two docker-archive:two.tar:example.org/tools/two:2
gzip two.tar
expect_text "a compressed archive of Docker's keeps its name" '^Pushed steppe.internal/tools/two:2' steppe container image push two.tar.gz
expect_text "a second push sends nothing" 'already there' steppe container image push two.tar.gz
mkdir by-digest
tar -C by-digest -xzf two.tar.gz
echo '{"schemaVersion": 2, "manifests": null}' >by-digest/index.json
expect_text "an empty index beside its list is passed over" 'already there' steppe container image push by-digest
image_job two steppe.internal/tools/two:2
must steppe job run two.hcl
until_text "and it runs" '^version 2$' versions_of two
expect_text "a file that is no image is named" 'no archive of an image' steppe container image push app.hcl app:3

v2 "$own" default/app/manifests/2 >/dev/null
manifest=$(header Docker-Content-Digest) layer=$(jq -r '.layers[0].digest' body)
cp body manifest.json
for path in manifests/2 "manifests/$manifest" "blobs/$layer" tags/list; do
  expect_text "another namespace's token does not get ${path%%/*}" '^403 .*DENIED' v2 "$other" "default/app/$path"
done
expect_text "nor by the digest in its own namespace" '^404 .*BLOB_UNKNOWN' v2 "$other" "team/app/blobs/$layer"
expect_text "nor by a mount" '^202 $' v2 "$other" "team/app/blobs/uploads/?mount=$layer&from=default/app" -X POST
must v2 "$other" "$(header Location | sed 's|^/v2/||')" -X DELETE
expect_text "nor by a manifest that names it" '^400 .*MANIFEST_BLOB_UNKNOWN' v2 "$other" team/app/manifests/2 -T manifest.json
expect_text "and it sees no repository" '^200 \{"repositories":\[\]\}' v2 "$other" _catalog
expect_text "a token that only reads jobs gets no bytes" '^403 .*DENIED' v2 "$reader" "default/app/blobs/$layer"
expect_text "a mount within the namespace works" '^201 $' v2 "$own" "default/more/blobs/uploads/?mount=$layer&from=default/app" -X POST
expect_text "a range of a blob" '^206 ' v2 "$own" "default/more/blobs/$layer" -r 0-1

leader=$(leader_name)
files_on "$leader" >before
head -c 3000000 /dev/urandom >blob
digest=sha256:$(sha256sum <blob | cut -c 1-64)
expect_text "a wrong digest is refused" '^400 .*DIGEST_INVALID' v2 "$own" "default/app/blobs/uploads/?digest=$layer" --data-binary @blob
expect_text "a blob past the limit is refused before it is sent" '^413 .*SIZE_INVALID' \
  v2 "$own" default/app/blobs/uploads/ -X POST -H 'Content-Length: 30000000000'
expect_text "a page is no manifest" '^400 .*MANIFEST_INVALID' v2 "$own" default/app/manifests/page -X PUT \
  -H 'Content-Type: text/html' -d "$(jq -c 'del(.mediaType)' manifest.json)"
expect_text "an unknown namespace is named" '^404 .*NAME_UNKNOWN.*namespace nobody' v2 "$NOMAD_TOKEN" nobody/app/blobs/uploads/ -X POST
fill_disk "$leader"
expect_text "a full store refuses at once" '^403 .*DENIED.*store of server .* is full' \
  v2 "$own" default/app/blobs/uploads/ -X POST -H 'Content-Length: 900000000'
must on "$leader" rm /srv/ballast
expect "none of these has left a file" diff before <(files_on "$leader"; uploads_on "$leader")

must v2 "$own" default/app/blobs/uploads/ -X POST
upload=$(header Location | sed 's|^/v2/||')
head -c 2000000 blob | must v2 "$own" "$upload" -X PATCH --data-binary @-
must v2 "$own" "$upload"
expect_text "an upload says how far it is" '^0-1999999$' header Range
expect_text "a chunk out of order is refused" '^416 ' v2 "$own" "$upload" -X PATCH -H 'Content-Range: 0-3' -d abcd
tail -c +2000001 blob >rest
expect_text "and it goes on" '^201 ' v2 "$own" "$upload?digest=$digest" -X PUT -H 'Content-Range: 2000000-2999999' --data-binary @rest
expect_text "an acknowledged file is on a majority of the servers" '^2$' \
  sh -c "echo '$(files_on s1; files_on s2)' | grep -c ${digest#*:}"

peak_of() { awk '/VmHWM/ {print $2}' "/proc/$(agent_on "$1")/status"; }
before=$(peak_of "$leader")
head -c 300M /dev/zero >blob
digest=sha256:$(sha256sum <blob | cut -c 1-64)
expect_text "a large blob is stored" '^201 ' v2 "$own" "default/app/blobs/uploads/?digest=$digest" -X POST -T blob
expect "and does not fill the server's memory" test $(($(peak_of "$leader") - before)) -lt 60000
end_test
