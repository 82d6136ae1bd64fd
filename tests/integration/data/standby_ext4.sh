#!/usr/bin/env bash
# PostgreSQL and SQLite are copied under writers on ext4, and are whole after their node is destroyed. (long)
# shellcheck disable=SC2034 # lib/site.sh reads them
images="postgres sqlite" disk_type=ext4
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/standby.sh
databases_fail_over
end_test
