#!/usr/bin/env bash
# An external Consul, played by fake_consul.py: registration, checks, templates, and a Consul that loses its state.
. "$(dirname "$0")/../lib/service.sh"
# start_consul HTTP-PORT: as in service_peers.sh, but without DNS.
start_consul() {
  python3 /src/tests/integration/programs/fake_consul.py "$1" >>"$work/consul.log" 2>&1 &
  # shellcheck disable=SC2034 # for consul_checks.sh
  consul_pid=$!; started+=($!)
  until_text "Consul is up" ':8300' get "http://127.0.0.1:$1/v1/status/leader" || { tail "$work/consul.log"; exit 1; }
}

. /src/tests/integration/lib/consul_checks.sh
web changed 'tags = ["old"]'
until_text "a service is registered" '"old"' instances changed
get -X PUT -d yes "$consul_api/v1/kv/fake/refuse-next-change" >/dev/null
web changed 'tags = ["new"]'
until_text "a change that Consul has refused with 500 is repeated" '"new"' instances changed
expect_text "it was refused" '^404$' status_code "$consul_api/v1/kv/fake/refuse-next-change"
no_match "the fake has understood every request" '^not implemented' "$work/consul.log"
end_test
