#!/usr/bin/env bash
# Listings and the OpenAPI description, on a cluster that stores objects of most kinds.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/keepers.sh
. /src/tests/integration/lib/members.sh
. /src/tests/integration/lib/stored_objects.sh
form_cluster s1 c1

# has_json FILTER COMMAND...: with -json the command prints one document, of which the filter is true.
has_json() { "${@:2}" -json | tee /dev/stderr | jq -es "length == 1 and (.[0] | $1)"; }
lists() { expect "${*:2} -json" has_json "$1" steppe "${@:2}"; }

for kind in job alloc volume plugin var; do lists '. == []' $kind list; done
store_objects team

for kind in job node plugin; do
  expect "$kind list prints what status does" diff <(steppe $kind list 2>&1) <(steppe $kind status 2>&1)
done
expect_text "list takes no name" 'takes no arguments' steppe job list team
expect_text "alloc list" ' team +default +g +c1 +run +running ' steppe alloc list

lists '.[0].ID == "team"' job list
lists '.[0].JobID == "team"' alloc list
lists 'map(.Name) | sort == ["c1", "s1"]' node list
lists '.[0].Name == "team"' volume list
lists '. == []' volume list -type csi
lists '.[0].Path == "app/db"' var list -namespace team
lists '.[0].JobID == "team"' job home list team
lists '.g.Events[0].Message == "an event"' job scaling-events team
lists '. == []' node orphans c1
lists '.[0].Leader' operator raft list-peers
lists '.[0].State == "active"' operator root keyring list
lists '.NumNodes == 1' operator gossip keyring list
lists '.Token | startswith("steppe1-client-")' cluster token create
expect "context list -json has no token" has_json \
  '.[0] | .HasToken and keys == ["Address", "HasToken", "Name", "Selected"]' steppe_on s1 context list

on_terminal() { script -qec "$bin/steppe $*" /dev/null </dev/null | tr -d '\r'; }
as_nomad() (exec -a nomad "$bin/steppe" "$@")
expect_text "a job's allocations name their node" ' running .* ago +c1$' steppe job status team
expect_text "a node's name their job" ' running .* ago +team$' steppe node status c1
expect_text "but not as nomad" ' running .* ago$' as_nomad job allocs team
expect_text "volume list names the node" ' ready +c1$' steppe volume list
expect_text "volume status ends with the state in a pipe" ' ready$' steppe volume status
expect_text "and with the node on a terminal" ' ready +c1$' on_terminal volume status
expect_text "as does service info" '^team .* c1$' on_terminal service info team

steppe job run - >progress <<'HCL' || bad "a job is deployed"
job "pair" {
  update { min_healthy_time = "5s" }
  group "g" {
    count = 2
    volume "data" {
      type   = "host"
      source = "team"
    }
    task "t" {
      driver = "docker"
      resources { memory = 32 }
      config {
        image = "busybox:1"
        args  = ["sleep", "600"]
      }
    }
  }
}
HCL
for line in 'Deployment is running' 'Group "g": 2 of 2 placed, 0 healthy' Deployed; do
  expect_text "job run prints once: $line" '^1$' grep -c "$line" progress
done
expect_text "a volume names its users" ' ago +pair +c1$' steppe volume status team

expect_text "the API's description needs no token" '^\{"openapi":"3.1' \
  curl -sS --cacert "$NOMAD_CACERT" "$NOMAD_ADDR/v1/openapi.json"
expect_text "and is only read" '^Invalid method$' api openapi.json -X PUT
mapfile -t paths < <(printf '%s\n' "${!stored_paths[@]}" | grep -v ^consul:)
expect "answers match it" python3 /src/tests/integration/programs/openapi_check.py team "${paths[@]}" 'volumes?type=host'
grep ^checked "$work/out"
end_test
