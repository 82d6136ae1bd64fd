#!/usr/bin/env bash
# Vault, played by fake_vault.py: login, secrets in templates, renewal and revocation of tokens and leases.
. "$(dirname "$0")/../lib/service.sh"
python3 /src/tests/integration/programs/fake_vault.py 8200 >"$work/vault.log" 2>&1 &
started+=($!)

. /src/tests/integration/lib/vault_checks.sh
no_match "the fake has understood every request" . "$work/vault.log"
end_test
