#!/usr/bin/env bash
# Connect on one node: what a transparent proxy lets in and out, names bound to namespaces, and rotation for native programs.
. "$(dirname "$0")/../lib/service.sh"
configure
start_node

# meshed JOB SERVICE TRANSPARENT-KEYS: serves its own name on ports 80 and 81 of all its addresses.
meshed() {
  job "$1" "$(script "echo $1 >/local/name; httpd -h /local -p 81; exec httpd -f -h /local")" '' "network {
      mode = \"bridge\"
      port \"main\" { to = 80 }
      port \"admin\" { to = 81 }
    }
    service {
      name = \"$2\"
      port = \"80\"
      connect {
        sidecar_service {
          proxy {
            transparent_proxy { $3 }
          }
        }
      }
    }"
}
mapped() {
  get "$STEPPE_ADDR/v1/allocation/$(alloc_of api)" |
    jq -r ".AllocatedResources.Shared.Ports[] | select(.Label == \"$1\") | \"$node_ip:\(.Value)/name\""
}
call() { inside web timeout 10 wget -qO- "$1"; }

meshed api api 'exclude_inbound_ports = ["admin"]'
meshed web web 'exclude_outbound_ports = [99]'
until_text "a virtual name leads to its service, on any port" '^api$' call api.virtual.consul:1234/name
refused "but for an excluded one" 'unreachable' call api.virtual.consul:99/name
expect_text "other addresses are dialled directly, and an excluded port is open" '^api$' call "$(mapped admin)"
expect_text "any other port leads to the sidecar" '^000$' status_code "$(mapped main)"
expect_text "a name without a Connect service has no address" NXDOMAIN dig nothing.virtual.consul

expect "a denial is created" steppe intention create -deny web api
until_text "it ends the calls" '^wget: ' call api.virtual.consul/name
denial_event() { call api.virtual.consul/name; events_of web; }
until_text "and the caller's event names both" 'do not allow "web" to connect to "api"' denial_event

expect_text "names are not bound by default" 'namespaces: off' steppe connect status
expect "a second namespace" steppe namespace apply guests
expect "binding is turned on" steppe connect name enable
expect_text "the names that run are bound" '^api +default$' steppe connect status
space=guests meshed impostor API ''
space=guests fails "another namespace gets no certificate" impostor 'belongs to another namespace'
space=guests meshed blog blog ''
until_text "a free name goes to its first user" '^blog +guests$' steppe connect status
refused "a mistyped namespace" 'namespace not found' steppe connect name bind api gusts
expect "a name is moved" steppe connect name bind api guests
space=guests meshed heir api ''
space=guests until_text "its new owner runs it" '^running$' status_of heir

authority=$consul_api/v1/agent/connect/ca
get "$authority/roots" | jq -r '.Roots[].RootCert' >"$work/former.pem"
index=$(get "$authority/leaf/web" | jq .ModifyIndex)
curl -s -m 60 "$authority/leaf/web?index=$index" >"$work/leaf.json" &
watch=$!
expect "the authority is rotated" steppe connect ca rotate
expect "a native program's watch returns" wait $watch
jq -r .CertPEM "$work/leaf.json" >"$work/leaf.pem"
get "$authority/roots" | jq -r '.Roots[] | select(.Active) | .RootCert' >"$work/active.pem"
expect "its certificate is of the new root" openssl verify -CAfile "$work/active.pem" "$work/leaf.pem"
expect "and has a chain to the former" openssl verify -CAfile "$work/former.pem" -untrusted "$work/leaf.pem" "$work/leaf.pem"
end_test
