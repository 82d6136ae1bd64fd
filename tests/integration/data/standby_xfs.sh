#!/usr/bin/env bash
# PostgreSQL and SQLite are copied under writers on XFS, and are whole after their node is destroyed.
# shellcheck disable=SC2034 # lib/site.sh reads them
images="postgres sqlite" disk_type=xfs
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/standby.sh
databases_fail_over
end_test
