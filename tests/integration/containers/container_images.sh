#!/usr/bin/env bash
# Pulling: credentials, namespaces, registries that are slow, wrong or gone, layers that are odd or hostile, a full disk.
. "$(dirname "$0")/../lib/container.sh"
mkdir "$work/outside" "$work/path" "$work/small"
python3 /src/tests/integration/programs/odd_images.py "$storage" "$work/outside" || exit 1
mirror_pid=$registry_pid
python3 /src/tests/integration/programs/faulty_registry.py "$storage" "$work/docker.sock" >"$work/requests" 2>/dev/null &
faulty_pid=$!; started+=($!); faulty=127.0.0.1:5002
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -addext "subjectAltName=IP:$node_ip" \
  -keyout "$work/key.pem" -out "$work/cert.pem" 2>/dev/null
perl -e 'print "ada:", crypt("marked-password", q($2b$04$abcdefghijklmnopqrstuu)), "\n"' >"$work/htpasswd"
for number in 1 4 5; do
  start_registry $node_ip:500$number "tls: {certificate: $work/cert.pem, key: $work/key.pem}" "auth: {htpasswd: {realm: test, path: $work/htpasswd}}"
done
private=$node_ip:5001
printf '{"credHelpers": {"%s": "test"}}' $node_ip:5004 >"$work/config.json"
printf '#!/bin/sh\necho %s\n' "'"'{"Username": "ada", "Secret": "marked-password"}'"'" >"$work/path/docker-credential-test"
chmod +x "$work/path/docker-credential-test"; PATH=$PATH:$work/path
configure "registry \"$private\" { ca_file = \"$work/cert.pem\" }
  registry \"$node_ip:5004\" { ca_file = \"$work/cert.pem\" }
  auth { config = \"$work/config.json\" }"
start_node
until_text "the faulty registry is up" '^ready' cat "$work/requests"
steppe namespace apply other >/dev/null
auth='auth {
  username = "ada"
  password = "marked-password"
}'
# pull JOB IMAGE [CONFIG [TASK]]: prints the image's name for itself.
pull() { job "$1" "$(image=$2 script 'cat /name')
  ${3:-}" "${4:-}"; }

pull anonymous $private/odd/private:1
fails "a private registry refuses a job without credentials" anonymous 'asks for a user name and password'
pull wrong $private/odd/private:1 "${auth/marked-/marked-wrong-}"
fails "and one with wrong ones" wrong 'are the credentials right'
pull private $private/odd/private:1 "$auth"
prints "basic auth over TLS with the registry's own CA" private '^private$'
pull again $private/odd/private:1
prints "the namespace uses the image again" again '^private$'
space=other pull foreign $private/odd/private:1
space=other fails "another one does not" foreign 'asks for a user name and password'
pull helper $node_ip:5004/odd/private:1
prints "a credential helper of config.json" helper '^private$'
pull untrusted $node_ip:5005/odd/private:1 "$auth"
fails "a certificate that nobody vouches for is refused" untrusted 'certificate'

for name in token redirect; do pull $name $faulty/odd/$name:1 "$auth"; prints "$name" $name "^$name\$"; done
expect_text "the host that it redirects to is asked" '^127.0.0.1:5003 ' cat "$work/requests"
no_match "without credentials" -E '^127.0.0.1:5003 .*(Bearer|Basic)' "$work/requests"
pull busy $faulty/odd/busy:1; prints "429 with Retry-After" busy '^busy$'
pull cut $faulty/odd/cut:1; prints "connections that break" cut '^cut$'
expect_text "are resumed" 'odd/cut/blobs/.* bytes=800000-' cat "$work/requests"
pull slow $faulty/odd/slow:1 'image_pull_timeout = "2s"'
fails "a registry that hangs" slow 'longer than image_pull_timeout, 2s'
pull endless $faulty/odd/endless:1
fails "one that never stops sending" endless 'more than|larger than'
pull absent odd/nothing:1; fails "an image that is not there" absent 'Failed to pull `odd/nothing:1`.*404'
pull nobody 127.0.0.1:5009/odd/shared:1; fails "a registry that is not there" nobody 'Connection refused'

job shared "$(image=$faulty/odd/shared:1 script 'cat /name')" '' 'count = 5'
until_text "five tasks pull at once" '^(complete ?){5}$' status_of shared
expect_text "and each blob is fetched once" '^$' sh -c "echo \$(grep 'odd/shared/blobs' '$work/requests' | sort | uniq -d)"

job hidden "$(image=odd/hidden:1 script 'echo $(find /d /o /lib -type f | sort)')"
prints "whiteouts, an opaque directory, zstd" hidden '^/d/stays /lib/b /o/new$'
job deep "$(image=odd/deep:1 script 'ls /deep | wc -l')"
prints "126 layers" deep '^125$'

for name in climb link hard-link no-tar; do pull $name bad/$name:1; done
fails "a name that climbs out of the layer" climb 'Failed to pull.*escaped'
fails "a file written through a link to the host" link 'Failed to pull.*escaped'
fails "a hard link to the host" hard-link 'Failed to pull.*taken'
fails "a layer that is no tar" no-tar 'Failed to pull.*layer'
expect "nothing has escaped" test -z "$(find "$work" -name escaped)"
job device "$(image=bad/device:1 script 'stat -c "%F %t" /disk')"
prints "a device node is unpacked" device '^block special file 8$'
for name in digest diff-id; do pull $name bad/$name:1; fails "a wrong $name" $name 'its digest is wrong'; done
pull platform bad/platform:1; fails "another architecture" platform 'not built for linux/.*linux/s390x'
until_text "nothing half-unpacked is left" '^0$' sh -c "ls '$data/containers/tmp' | wc -l"

start_files; gzip <"$storage/saved.tar" >"$work/www/saved"
pull load app:local 'load = "saved"' "artifact { source = \"http://127.0.0.1:$((port + 1))/saved\" }"
prints "load of a compressed docker save" load '^saved$'
space=other pull built app:local
space=other prints "an image that only the Docker daemon has" built '^saved$'
space=other until_text "is imported" 'Importing image from the Docker daemon' events_of built

pull online odd/offline; prints "latest is pulled" online '^offline$'
pull allowed $faulty/odd/revoked; prints "so is an image that will be revoked" allowed '^revoked$'
touch "$storage/revoked"
pull revoked $faulty/odd/revoked; fails "after a 403 the node's copy is not used" revoked '403'
kill "$mirror_pid" "$faulty_pid"; wait "$mirror_pid" "$faulty_pid" 2>/dev/null
pull offline odd/offline; prints "with the registry gone, the node's copy is" offline '^offline$'
until_text "and an event says so" 'registry cannot be reached, so the node.s copy' events_of offline
pull still $faulty/odd/revoked; fails "but not the revoked one" still 'Connection refused'
curl -s "$STEPPE_ADDR/v1/allocations?namespace=*" >"$work/events"
no_match "no credential is in a log, an event or the image store" -rE 'marked-|bWFya2Vk|YWRhOm1h' "$work/agent.log" "$work/events" "$data/containers/images"

stop_agent; start_registry $mirror
mount -t tmpfs -o size=100m tmpfs "$work/small"
configure "data_root = \"$work/small\"
  gc { image_delay = \"1ms\" }"
start_node
job neighbour "$(image=odd/offline:1 script 'while :; do cat /name; echo; sleep 1; done')"
prints "on a small disk a container runs" neighbour '^offline$'
pull collected odd/collected:1; prints "and another has run" collected '^collected$'
until_text "and ended" '^complete$' status_of collected
pull huge bad/huge:1; fails "a layer that is larger than the disk" huge 'the disk is full'
until_text "the unused image is collected" 'removed an unused image.*odd/collected' cat "$work/agent.log"
expect_text "the one in use is not, and its task can write" '^offline$' inside neighbour sh -c 'cp /filler /copy && cat /name'
expect_text "nothing of the large layer is left" '^0$' sh -c "ls '$work/small/tmp' | wc -l"

sed 's/"batch"/"service"/; s/attempts = 0/attempts = 1/; s/^  group "g" {/&\n    update { min_healthy_time = "1s" }/; s/odd.offline/odd\/cut/; s/"neighbour"/"told"/' \
  "$work/neighbour.hcl" >"$work/told.hcl"
expect_text "job run shows the pull" 'task "t": Driver: Downloading image' steppe job run "$work/told.hcl"
end_test
