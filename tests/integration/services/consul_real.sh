#!/usr/bin/env bash
# (long) (host) The checks of consul.sh against a real Consul, which shows that the fake behaves like one.
peers=consul
. "$(dirname "$0")/../lib/service_peers.sh"
if grep -Eq '^Consul v(0\.|1\.[0-7]\.)' <<<"$(consul version)"; then
  skip_test "jobs with services are placed only beside Consul 1.8 or later"
fi
. /src/tests/integration/lib/consul_checks.sh
end_test
