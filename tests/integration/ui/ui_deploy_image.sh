#!/usr/bin/env bash
# The web UI's form runs an image with a port, a volume and a secret, its editor a Compose file, and the menu hides what is not in use.
images='busybox nginx'
. "$(dirname "$0")/../lib/container.sh"
configure
start_node

path='/my "data" %{if} \n <b>'
# shellcheck disable=SC2016 # nothing may expand it
secret='sesame "${node.unique.id}" {{ . }} \ $HOME'
expect "the form deploys it" node /src/agent/ui/tests/deploy_image.js nginx:latest "$path" "$secret"
until_text "it answers on the node's port" '^HTTP/1.1 200' get -I "http://$node_ip:8080"
until_text "it has a service of its name" "$node_ip:8080" steppe service info site

in_site() { task=app inside site "$@"; }
# shellcheck disable=SC2016 # the container's shell expands them
{
  expect "the secret arrives as it was typed" in_site sh -c 'echo "$PASSWORD"; [ "$PASSWORD" = "$0" ]' "$secret"
  expect "and so does the volume's path" in_site sh -c 'echo kept >"$0/note"' "$path"
}
expect_text "the file is in the volume" '^kept$' cat "$(steppe volume status -t '{{.HostPath}}' site)/note"

cat >"$work/compose.yaml" <<'YAML'
services:
  web:
    image: nginx:latest
    attach: false
    ports: ["8081:80"]
    environment: [PASSWORD]
YAML
# Chromium aborts its requests when a container's link appears, so no container starts until it is done.
expect "the node takes no work" steppe node eligibility -self -disable
expect "the editor runs a Compose file" node /src/agent/ui/tests/compose_file.js "$work/compose.yaml"
expect "the node takes work again" steppe node eligibility -self -enable
until_text "its service answers" '^HTTP/1.1 200' get -I "http://$node_ip:8081"
until_text "with the secret from the page" '^sesame' steppe alloc exec -i=false -t=false -job pasted sh -c 'env | sed -n s/^PASSWORD=//p'
end_test
