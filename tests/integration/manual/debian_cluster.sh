#!/usr/bin/env bash
# (long) (host) The examples of manual_cluster.sh work for a user with sudo, on Debian 12 with the package.
. "$(dirname "$0")/../lib/on_debian.sh"
exec /src/tests/integration/manual/manual_cluster.sh
