#!/usr/bin/env bash
# (long) (host) metrics.sh and cluster_secure.sh with a real Prometheus: the one in PATH (conda-forge: prometheus), which the build root sees as a copy.
set -euo pipefail
. "$(dirname "$0")/../lib/verdict.sh"
cd "$(dirname "$0")/../../.."
program=$(command -v prometheus) || skip_test "no prometheus in PATH"
mkdir -p build/test
cp -L "$program" build/test/prometheus
on_exit 'rm -f build/test/prometheus'
tools/sdk/sdk run tests/integration/monitoring/metrics.sh /src/build/test/prometheus
tools/sdk/sdk run tests/integration/cluster/cluster_secure.sh /src/build/test/prometheus
end_test
