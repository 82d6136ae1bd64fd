#!/usr/bin/env bash
# (long) Targets that a browser adds get messages in their services' formats, and can be edited.
. "$(dirname "$0")/../lib/site.sh"
form_cluster s1
must steppe namespace apply quiet

# The receivers are on the server's loopback.
STEPPE_ADDR=$NOMAD_ADDR NODE_EXTRA_CA_CERTS=$NOMAD_CACERT on s1 node /src/agent/ui/tests/notifications.js || bad "in the browser"
end_test
