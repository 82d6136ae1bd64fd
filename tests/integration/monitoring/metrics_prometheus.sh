#!/usr/bin/env bash
# (long) (host) metrics.sh and cluster_secure.sh with a real Prometheus: the one in PATH (conda-forge: prometheus), which the build root sees as a copy.
set -euo pipefail
cd "$(dirname "$0")/../../.."
program=$(command -v prometheus) || { echo "SKIPPED: no prometheus in PATH"; exit 0; }
mkdir -p build/test
cp -L "$program" build/test/prometheus
trap 'rm -f build/test/prometheus' EXIT
tools/sdk/sdk run tests/integration/monitoring/metrics.sh /src/build/test/prometheus
tools/sdk/sdk run tests/integration/cluster/cluster_secure.sh /src/build/test/prometheus
