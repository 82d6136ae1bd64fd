#!/usr/bin/env bash
# (long) A Compose project and the ingress survive a drain and the loss of their node, with its rows and its certificate.
[ $$ = 1 ] || /src/tools/stand_ins/debian.py /tmp/acme caddy pebble || exit 1
images='busybox postgres redis'
. "$(dirname "$0")/../lib/site.sh"
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/keepers.sh
use_cgroups
server_settings=$short_heartbeats form_cluster s1 c1 c2 c3
use_stand_in_docker
close_node s1

in_time() { until_text "$@"; }
destroy_node() { power_off "$1"; rm "$work/$1/disk"; }
shop_outlives_nodes c1 c2 c3
end_test
