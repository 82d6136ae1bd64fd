#!/usr/bin/env bash
# (long) (host) The checks of consul.sh against a real Consul, which shows that the fake behaves like one.
peers=consul
. "$(dirname "$0")/service_peers.sh"
. /src/tests/integration/consul_checks.sh
