#!/usr/bin/env bash
# (long) (host) The checks of consul.sh against a real Consul, which shows that the fake behaves like one.
peers=consul
. "$(dirname "$0")/../lib/service_peers.sh"
need_consul_for_jobs
. /src/tests/integration/lib/consul_checks.sh
end_test
