#!/usr/bin/env bash
# (long) (host) The checks of vault.sh against a real Vault, which shows that the fake behaves like one.
peers=vault
. "$(dirname "$0")/../lib/service_peers.sh"
vault server -dev -dev-no-store-token -dev-root-token-id root -log-level warn >"$work/vault.log" 2>&1 &
started+=($!)

# Vault grants renewable leases only for accounts in another system. This RabbitMQ accepts every change.
PYTHONPATH=/src/tests/integration/programs python3 -c 'from fake_server import serve; serve(15672, {".*": lambda _: None}, empty_status=204)' &
started+=($!)

. /src/tests/integration/lib/vault_checks.sh
end_test
