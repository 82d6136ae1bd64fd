#!/usr/bin/env bash
# What a Compose file says reaches its containers as it is written, and `up` and `down` keep what they should.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
form_cluster s1 c1
mkdir -p app/conf plain
cd app || exit 1
inside() { steppe alloc exec -i=false -t=false -task "$1" "$(steppe compose ps | awk -v s="$1" '$1 == s {print $2; exit}')" sh -c "$2"; }
ids() { steppe compose ps | awk -v s="$1" '$1 == s {print $2}'; }

echo 'colour=red' >conf/settings
printf 'key\0\377' >key.bin
cat >.env <<'ENV'
PASSWORD='a "b" ${NOMAD_DC} {{ . }} \n'
ENV
echo 'FROM_FILE=first' >web.env
cat >compose.yaml <<'YAML'
x-small: &small
  image: busybox:1
  stop_signal: SIGKILL
services:
  tunnel:
    <<: *small
    command: sh -c 'sleep 2; touch /shared/up; exec sleep 9999'
    hostname: gate
    ports: ["8080:80"]
    sysctls: [net.ipv4.ip_unprivileged_port_start=77]
    volumes: [shared:/shared]
    healthcheck:
      test: [CMD, test, -e, /shared/up, -a, "${PASSWORD}", "!=", ""]
      interval: 1s
  web:
    <<: *small
    network_mode: service:tunnel
    depends_on:
      tunnel: {condition: service_healthy}
    entrypoint: [sh, -c, 'ls /shared >/tmp/index.html; printf "%s\n" "$$@" >/tmp/arguments; exec httpd -f -h /tmp', sh]
    command: ["$${NOMAD_DC}", "%{http_code}", "$$$${x}", "${PASSWORD}"]
    env_file: web.env
    environment:
      PASSWORD:
      LITERAL: $${NOMAD_DC}
      with.dot: no
    secrets: [key]
    tmpfs: /scratch:size=1m
    volumes: [shared:/shared, ./conf:/etc/app, ./data:/data]
  worker:
    <<: *small
    command: sleep 9999
    mem_limit: 100m
    links: ["web:site"]
volumes:
  shared:
secrets:
  key: {file: ./key.bin}
YAML

expect_text "job run points to the command" 'This is a Compose file.*steppe compose up' not steppe job run compose.yaml
steppe compose convert >app.nomad.hcl 2>/dev/null
expect_text "the API needs no Job for Docker's behaviour" 'steppe_life_cycle' \
  api compose/convert -d '{"Name": "p", "Compose": "services: {a: {image: b}}"}'
expect "convert prints the same job without a cluster" diff app.nomad.hcl <(steppe compose convert -address "unix://$PWD/none" 2>/dev/null)
expect "the converted file is a valid job" steppe job validate app.nomad.hcl
expect "and is laid out as fmt does it" steppe fmt -check app.nomad.hcl
expect_text "up lists the services with their ports" '^web .* running .*:8080->80' steppe compose -f compose.yaml up -d --wait

expect_text "ps prints JSON" '^2$' jq length <(steppe compose ps -json)
expect_text "a service waits for the one whose network it joins" '^up$' inside worker 'wget -qO- http://site'
expect_text "both have that network's names" '^up$' inside worker 'wget -qO- http://gate'
# shellcheck disable=SC2016 # nothing may expand these
{
  password='a "b" ${NOMAD_DC} {{ . }} \n'
  expect "arguments arrive as written" diff <(printf '%s\n' '${NOMAD_DC}' '%{http_code}' '$${x}' "$password") <(inside web 'cat /tmp/arguments')
  expect "so does the environment" diff <(printf '%s\n' 'FROM_FILE=first' 'LITERAL=${NOMAD_DC}' "PASSWORD=$password" with.dot=no) \
    <(steppe alloc exec -i=false -t=false -task web "$(ids web)" env | grep -E '^(FROM_FILE|LITERAL|PASSWORD|with)' | sort)
}
expect "and a secret's bytes" cmp key.bin <(inside web 'cat /run/secrets/key')
expect_text "a folder of configuration is uploaded" '^colour=red' inside web 'cat /etc/app/settings'
expect_text "a tmpfs has its size" 'size=1024k' inside web 'grep /scratch /proc/mounts'
expect_text "a sysctl is set" '^77$' inside web 'cat /proc/sys/net/ipv4/ip_unprivileged_port_start'
expect_text "only the file's memory limit is there" '^-1 100$' query 'allocations?resources=true' \
  '[.[].AllocatedResources.Tasks | .web, .worker | values | .Memory.MemoryMaxMB] | sort | join(" ")'

worker=$(ids worker)
must inside web 'echo kept >/data/note'
echo 'FROM_FILE=second' >web.env
expect "a changed secret is deployed" steppe compose up
expect_text "its service has it" '^FROM_FILE=second' inside web env
expect "and the other has kept running" test "$worker" = "$(ids worker)"

expect_text "down keeps the volumes" 'Its volumes stay' steppe compose down
expect_text "and no variable" '^0$' query vars length
lacks "a second down removes nothing" Removed steppe compose down
must steppe job stop -purge app
expect "the project comes up again after its job is gone" steppe compose up
expect_text "with its data" '^kept$' inside web 'cat /data/note'
node=$(live app NodeName | cut -d' ' -f1)
expect_text "down -binds deletes them" "Removed the volume app.files on node $node" steppe compose down -binds
lacks "from the node" 'app[_.]' steppe container volume list -node "$node"

cd ../plain || exit 1
plain() { printf 'services:\n  a:\n    image: busybox:1\n    command: sleep 9999\n    stop_signal: SIGKILL\n%b' "${1:-}" >compose.yaml; }
plain '    privileged: true\n'
expect_text "what no node allows is refused with its line" 'compose.yaml:6: .*allow_privileged = true' not steppe compose up
plain '    cap_add: [NET_ADMIN]\n'
expect_text "so is a capability" 'nothing was started' not steppe compose up
expect "and there is no job" not steppe job status plain

plain '    ports: ["8080:80"]\n'
expect "a project without volumes has several instances" steppe compose up -instances 2
expect "which take a node each for their port" runs_on plain c1 s1
must steppe compose down -v
plain '    volumes: [/data]\n'
expect_text "one with a volume cannot" 'it has a volume' not steppe compose up -instances 2
expect "but can run on every node" steppe compose up -every-node
until_text "as it then does" '^c1 s1$' live plain NodeName

plain '    labels: {steppe.http: "a.example.org:80"}\n'
expect_text "a mistyped label is refused with its line" 'compose.yaml:6: .*no such label' not steppe compose convert

plain
keeper taken ''
expect_text "another job of the project's name is not replaced" 'not made from a Compose file' not steppe compose up -p taken
expect_text "or stopped" 'not made from a Compose file' not steppe compose down -p taken
end_test
