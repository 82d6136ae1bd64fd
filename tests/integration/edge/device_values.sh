#!/usr/bin/env bash
# A Compose project on every node takes each device's own values. A change restarts only the service that has it, on
# that device, under its update lock, and also after the device has been offline.
. "$(dirname "$0")/../lib/site.sh"
form_cluster s1
must steppe node eligibility -disable "$(node_id s1)"
client_settings='edge = true
  edge_ping_interval = "2s"' join_hosts c1 c2

echo "PASSWORD='fleet \"secret\"'" >.env
cat >compose.yaml <<'YAML'
name: meter
x-steppe: {every_node: true}
services:
  db: {image: "busybox:1", init: true, command: sleep 9999, environment: {ROLE: db}}
  app:
    image: busybox:1
    init: true
    command: sh -c 'echo $$0 >/tmp/word; exec sleep 9999' ${WORD:-plain}
    environment:
      - INTERVAL=60
      - URL=mqtt://meter:${PASSWORD}@${BROKER:-central}/$${meta.site}?$$x
      - OPTIONAL
      - FLAG=${DEBUG:+--level=$DEBUG}
YAML
must steppe compose up
at() { steppe compose exec -T -node "$1" "$2" sh -c "$3"; }
values() { at "$1" app 'echo "$STEPPE_NODE_NAME $INTERVAL $URL ${OPTIONAL-unset} $(cat /tmp/word)"'; }
restarts() { query job/meter/allocations 'map("\(.NodeName)/\(.TaskGroup)=\(.TaskStates[].Restarts)") | sort | join(" ")'; }

expect_text "a device without values has the fleet's, and its name" \
  '^c1 60 mqtt://meter:fleet "secret"@central/\?\$x unset plain$' values c1
expect "the fleet's secret is not in the job" not grep -q 'fleet .*secret' <(steppe job inspect meter)

must steppe var put nomad/nodes/c1/meter INTERVAL=5 'PASSWORD=a "b" $c
d' 'WORD=two words' OPTIONAL=on DEBUG=3
until_text "its own variable overrides them" '^c1 5 mqtt://meter:a "b" \$c\|d@central/\?\$x on two words\|$' \
  eval 'values c1 | tr "\n" "|"'
expect_text "also in an alternative" '^--level=3$' at c1 app 'echo $FLAG'
expect_text "which another device lacks" '^none$' at c2 app 'echo ${FLAG:-none}'
expect_text "only that device's service has restarted" '^c1/app=1 c1/db=0 c2/app=0 c2/db=0$' restarts

must steppe node meta apply -node c2 BROKER=local site=north
until_text "so does its meta" '@local/north\?' values c2

held=$(query job/meter/allocations 'map(select(.NodeName == "c2" and .TaskGroup == "app"))[0].ID')
touch holding
on c2 flock "/var/lib/steppe/alloc/$held/alloc/update.lock" sh -c 'touch locked; while [ -e holding ]; do sleep 0.1; done' &
await test -e locked
must steppe var put nomad/nodes/c2 INTERVAL=7
until_text "a restart waits for the update lock" 'The restart waits' events_of meter
expect_text "with the former value" '^c2 60 ' values c2
rm holding
until_text "and follows its release" '^c2 7 ' values c2

cut_link c1
await node_is c1 disconnected
must steppe var purge nomad/nodes/c1/meter
restore_link c1
until_text "a device that was offline follows" '^c1 60 ' values c1

expect_text "alloc exec takes the device" '^STEPPE_NODE_NAME=c2$' steppe alloc exec -i=false -node c2 -task app meter env
expect_text "a device without the job is named" 'no .*allocation.* on .*s1' not steppe alloc logs -node s1 meter

echo 'namespace "default" { policy = "write" }' | steppe acl policy apply deploy - >/dev/null
token=$(steppe acl token create -policy deploy -t '{{.SecretID}}')
expect "a token without rights on nodes reads a device's logs" steppe compose logs -token "$token" -node c1 app

first=$(node_id c1)
must steppe cluster member update -name pump c1
until_text "-node follows a device's new name" '^ran$' at pump db 'echo ran'
must steppe cluster member update -name c1 c2
second_is_c1() { [ "$(steppe compose exec -T -node c1 db sh -c 'echo $NOMAD_ALLOC_ID')" = "$second" ]; }
second=$(query job/meter/allocations "map(select(.NodeID != \"$first\" and .TaskGroup == \"db\"))[0].ID")
expect "and a name that has gone to another device" await second_is_c1
end_test
