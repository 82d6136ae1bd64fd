#!/usr/bin/env bash
# (long) The manual's web app behind HAProxy: a rolling update loses no request, and a version whose check fails is reverted.
images="busybox postgres haproxy"
. "$(dirname "$0")/../lib/service.sh"
. /src/tests/integration/lib/shop.sh
configure; start_node
start_shop haproxy

begin_requests
steppe job run -detach -var version=2 $examples/shop.nomad.hcl >/dev/null
until_text "three instances are updated" '^version 1 successful' deployment_of shop
sed 's|path     = "/"|path     = "/missing"|; s|"2m"|"15s"|; s|"3m"|"20s"|' $examples/shop.nomad.hcl >"$work/broken.hcl"
steppe job run -detach -var version=3 "$work/broken.hcl" >/dev/null
until_text "a version whose check fails is reverted" '^version 3 successful' deployment_of shop
end_requests
expect_text "both good versions have answered" '^2$' sh -c "sort -u $work/requests | wc -l"
expect_text "the job is the second again" '^shop 2' get http://127.0.0.1:8080/
expect_text "an event names the check" 'Alloc Unhealthy: check .* is critical: HTTP GET .*/missing: 404' events_of shop
end_test
