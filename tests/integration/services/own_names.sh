#!/usr/bin/env bash
# A namespace's own services answer first in DNS, in templates and on port 8500, and a bridge's address stays on its node.
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/site_jobs.sh
. /src/tests/integration/lib/keepers.sh
form_cluster s1 c1
must steppe namespace apply staging
must steppe namespace apply guest

# offer NAMESPACE NODE: runs the service "db" there.
offer() {
  NOMAD_NAMESPACE=$1 steppe job run -detach - <<HCL
job "db" {
  $(ports='port "db" { static = 80 }' member g "$(serve "$1")" "$(pinned_to "$2")
    service {
      name = \"db\"
      port = \"db\"
    }")
}
HCL
}
for space in default staging guest; do
  NOMAD_NAMESPACE=$space must steppe job run -detach - <<HCL
job "web" {
  $(member g 'sleep 9999' "$(pinned_to c1)" \
    "$(template 'nodes:{{ range service "db" }} {{ .Node }}{{ end }}' local/out 'change_mode = "noop"')")
}
HCL
done
token=$(token_with reader 'namespace "*" { policy = "read" }')

# answers NAMESPACE: the nodes that its task is told of, by each of the three ways.
answers() {
  local dns api
  dns=$(NOMAD_NAMESPACE=$1 in_group web g 'nslookup -type=a db.service.consul.' | grep -oE '10\.96\.0\.11?$' | sort | xargs)
  api=$(NOMAD_NAMESPACE=$1 in_group web g "wget -qO- 'consul.service.consul:8500/v1/health/service/db?token=$token'" |
    jq -r 'map(.Node.Node) | sort | join(" ")')
  echo "dns: $dns, api: $api, $(NOMAD_NAMESPACE=$1 in_group web g 'cat /local/out' | xargs)."
}
cluster_conditions() { query conditions '.Conditions[] | "\(.Kind): \(.Cause) \(.NextStep)"'; }

must offer default s1
must offer staging c1
until_text "a namespace without the name gets all instances" '^dns: 10.96.0.1 10.96.0.11, api: c1 s1, nodes: (c1 s1|s1 c1)\.$' answers guest
until_text "production gets its own" '^dns: 10.96.0.1, api: s1, nodes: s1\.$' answers default
until_text "staging gets its own" '^dns: 10.96.0.11, api: c1, nodes: c1\.$' answers staging
expect_text "another namespace can be named" '^staging$' in_group web g 'wget -qO- db.service.staging.ns.consul'

submit host docker "$(container 'sleep 9999')"$'\nnetwork_mode = "host"'
until_text "health names a job whose tasks cannot be told" 'asker-unknown: .*default and staging offer the service "db".*job host' cluster_conditions
expect_text "and so does job run" 'job host.*db.service.NAMESPACE.ns.consul' offer staging c1

must steppe job stop -namespace default -detach db
until_text "a stopped job keeps its name" '^dns: , api: , nodes:\.$' answers default
must steppe job stop -namespace default -detach -purge db
until_text "a purged job gives its name up" '^dns: 10.96.0.11, api: c1, nodes: c1\.$' answers default

cat >private.hcl <<HCL
job "private" {
  $(member g "$(serve private)" "$(pinned_to s1)
    service {
      name         = \"private\"
      port         = \"80\"
      address_mode = \"alloc\"
    }")
}
HCL
expect_text "job run warns of an address on the bridge" 'address_mode "alloc".*Other nodes get no answer' steppe job run -detach private.hcl
until_text "its own node answers it" '^private$' in_task private 'wget -qO- private.service.consul'
until_text "the servers list it" '172.26.64' steppe service info private
expect_text "another node does not" 'NXDOMAIN' in_group web g 'nslookup -type=a private.service.consul.'
expect_text "nor on port 8500" '^\[\]' in_group web g "wget -qO- 'consul.service.consul:8500/v1/health/service/private?token=$token'"
end_test
