#!/usr/bin/env bash
# A project for balena runs as it is: its template is built for the pool, and it gets variables that it does not declare.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/content.sh
form_cluster s1
use_stand_in_docker

mkdir -p meter/app
cd meter || exit 1
echo arm >app/aarch64
echo x86 >app/amd64
printf 'FROM busybox:1\nCOPY %%%%BALENA_ARCH%%%% /built-for\n' >app/Dockerfile.template
cat >docker-compose.yml <<'YAML'
version: "2.1"
services:
  app:
    build: ./app
    init: true
    command: sleep 9999
    labels: {io.balena.features.supervisor-api: "1", io.balena.features.sysfs: "1"}
YAML
must steppe var put "nomad/nodes/$(node_id s1)/meter" INTERVAL=5

refused "a pool without nodes has no architecture" 'give the service app the line .platform: linux/arm64' \
  eval 'steppe node eligibility -disable "$(node_id s1)" && steppe compose up -every-node'
must steppe node eligibility -enable "$(node_id s1)"
expect_text "a label without effect is named" 'there is no supervisor' steppe compose up -every-node

built_for=amd64
[ "$(uname -m)" = x86_64 ] || built_for=aarch64
expect "the template is built for the node" cmp "app/$built_for" <(steppe compose exec -T app cat /built-for)
expect_text "the service has its device's variable and name" '^5 s1$' \
  steppe compose exec -T app sh -c 'echo $INTERVAL $BALENA_DEVICE_NAME_AT_INIT'
end_test
