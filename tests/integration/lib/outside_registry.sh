# Sourced after lib/content.sh: a registry at $outside, with the process id $registry. Hosts that are added know it.
# shellcheck disable=SC2154,SC2034 # lib/site.sh sets gateway and work, and reads agent_settings
outside=$gateway:5001
agent_settings=$(printf 'plugin "docker" {\nconfig {\nregistry "%s" { plain_http = true }\n}\n}' $outside)
printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: %s}}\nhttp: {addr: "%s"}\n' "$work/outside" $outside >outside.yml
docker-registry serve outside.yml >outside.log 2>&1 &
registry=$!
disown

# push_manifest LAYOUT DIGEST REFERENCE: with all that it refers to.
push_manifest() {
  local file=$1/blobs/${2/://} digest
  for digest in $(jq -r '.manifests[]?.digest' "$file"); do push_manifest "$1" "$digest" "$digest"; done
  for digest in $(jq -r '(.config.digest // empty), .layers[]?.digest' "$file"); do
    must curl -fsS -T "$1/blobs/${digest/://}" \
      "$(curl -fsS -X POST -o /dev/null -w '%header{location}' "http://$outside/v2/web/blobs/uploads/")&digest=$digest"
  done
  must curl -fsS -T "$file" -H "Content-Type: $(jq -r .mediaType "$file")" "http://$outside/v2/web/manifests/$3"
}
# publish VERSION [MEGABYTES [ARCHITECTURE...]]: moves the tag `live` of the repository `web`.
publish() {
  make_image "image-$1" "$1" "${2:-1}" "${@:3}"
  push_manifest "image-$1" "$(jq -r '.manifests[0].digest' "image-$1/index.json")" live
}
