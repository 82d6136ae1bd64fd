#!/usr/bin/env bash
# A new address of the host does not fail the requests of the tests' browser: agent/ui/tests/address_change.js.
. "$(dirname "$0")/../lib/agent.sh"
unshare --net true || skip_test "a network of its own needs root"

expect "a waiting request is answered" unshare --net sh -c 'ip link set lo up && node /src/agent/ui/tests/address_change.js'
end_test
