#!/usr/bin/env bash
# A project on every node looks for its devices' values. An ordinary node that has none still starts it without servers.
. "$(dirname "$0")/../lib/site.sh"
form_cluster s1
must steppe node eligibility -disable "$(node_id s1)"
join_hosts c1

mkdir log project
cat >project/compose.yaml <<YAML
name: shipper
x-steppe: {every_node: true}
services:
  app:
    image: busybox:1
    init: true
    restart: always
    command: sh -c 'echo \$\$LEVEL >>/log/starts; exec sleep 9999'
    environment: {LEVEL: info}
    volumes: ["$work/log:/log"]
YAML
must steppe compose up -f project/compose.yaml
expect_text "it starts with the fleet's value" '^info$' xargs -a log/starts

on c1 sync
power_off s1
power_off c1
power_on c1
until_text "and again after a reboot without servers" '^info info$' xargs -a log/starts
end_test
