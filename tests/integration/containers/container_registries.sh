#!/usr/bin/env bash
# (long) What Docker does with registries and images: HEAD, tokens, certs.d, mirrors, unusual layers and archives.
. "$(dirname "$0")/../lib/container.sh"
python3 /src/tests/integration/programs/unusual_images.py "$storage" || exit 1
echo one >"$storage/current"
python3 /src/tests/integration/programs/token_registry.py "$storage" >>"$work/requests" 2>/dev/null & started+=($!)

certs=$work/etc/docker/certs.d/$node_ip:5001
mkdir -p "$certs"
certificate() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=${1##*/}" \
    -addext "subjectAltName=IP:$node_ip" -out "$1" -keyout "$2" 2>/dev/null
}
certificate "$certs/ca.crt" "$work/unrelated.key"
certificate "$certs/second.crt" "$work/server.key"
certificate "$certs/node.cert" "$certs/node.key"
start_registry $node_ip:5001 "tls: {certificate: \"$certs/second.crt\", key: $work/server.key, clientcas: [\"$certs/node.cert\"]}"
cp "$work/hosts" "$work/resolv.conf" "$work/etc/"
mount -t overlay overlay -o "lowerdir=$work/etc:/etc" /etc

echo '{"auths": {"localhost:5002": {"identitytoken": "a+b"}}}' >"$work/config.json"
configure "auth { config = \"$work/config.json\" }
  registry \"127.0.0.1:5009\" { mirrors = [\"http://127.0.0.1:5002/hub\"] }
  $(for host in 127.0.0.1:5002 127.0.0.1:5003 localhost:5002; do echo "registry \"$host\" { plain_http = true }"; done)"
start_node
until_text "the registry is up" '^ready' cat "$work/requests"
steppe cluster settings pin-images=off >/dev/null  # a lookup would add requests of its own

# pull JOB IMAGE [CONFIG [TASK]]: prints the image's name for itself.
pull() { : >"$work/requests"; job "$1" "$(image=$2 script 'cat /name')
  ${3:-}" "${4:-}"; }
connections() { grep -E 'manifests|token' "$work/requests" | cut -d' ' -f1 | sort -u | wc -l; }

pull first 127.0.0.1:5002/hub/app
prints "the second challenge is answered, with its scope" first '^one$'
expect_text "token, index and manifest share a connection" '^1$' connections
pull again 127.0.0.1:5002/hub/app
prints "latest starts again" again '^one$'
expect_text "after a HEAD" 'HEAD /v2/hub/app/manifests/latest 200' cat "$work/requests"
no_match "and no GET" 'GET /v2' "$work/requests"
echo two >"$storage/current"
pull changed 127.0.0.1:5002/hub/app
prints "a tag that has moved is pulled" changed '^two$'

pull unscanned 127.0.0.1:5002/hub/unscanned
fails "the registry's reason is in the event" unscanned 'answered 412: not scanned yet'
pull identity localhost:5002/hub/private
prints "an identity token" identity '^two$'
pull mutual $node_ip:5001/unusual/named:one
prints "a client certificate, and a second authority in certs.d" mutual '^one$'

pull moved 127.0.0.1:5003/hub/app 'auth = { username = "ada", password = "word" }'
prints "a registry that has moved" moved '^two$'
no_match "gets no credentials" Basic "$work/requests"
pull elsewhere 127.0.0.1:5002/hub/private 'auth = { username = "ada", password = "word", server_address = "example.org" }'
fails "credentials for another server_address" elsewhere 'credentials are not sent'
no_match "are withheld" Basic "$work/requests"

pull mirrored 127.0.0.1:5009/app
prints "a mirror with a path prefix" mirrored '^two$'
touch "$storage/locked"
pull locked 127.0.0.1:5009/app
prints "its 401 does not cost the node its copy" locked '^two$'

sparse=$({ head -c $((1 << 20)) /dev/zero; printf middle; head -c $(((2 << 20) - 6)) /dev/zero; } | md5sum | cut -c1-32)
job layers "$(image=unusual/narrow:1 script 'echo $(id -u; cat /unpadded /t/detour /acl /text-acl; md5sum /sparse-* | cut -c1-32)')"
prints "a 32-bit index, lower-case keys, and unpadded, empty, sparse and ACL layers" layers "^7 unpadded detour acl text( $sparse){3}\$"

start_files; cp "$storage/oci.tar" "$work/www/saved"
artifact="artifact { source = \"http://127.0.0.1:$((port + 1))/saved\" }"
pull load app:two 'load = "saved"' "$artifact"
pull absent app:three 'load = "saved"' "$artifact"
driver=podman pull archive oci-archive:local/saved:one '' "$artifact"
driver=podman pull outside "oci-archive:$storage/oci.tar:one"
prints "load honours the tag" load '^two$'
fails "and names one that is missing" absent 'none is docker.io/library/app:three'
prints "podman's oci-archive" archive '^one$'
fails "is not read from the host unless the node allows that" outside 'volumes \{ enabled = true \}'
end_test
