#!/usr/bin/env bash
# Power cuts at some steps of an allocation's start, on a disk that loses unsynced writes, end in a right start.
. "$(dirname "$0")/../lib/site.sh"
stride=17
. /src/tests/integration/lib/cut_starts.sh
end_test
