#!/usr/bin/env bash
# (long) (host) The checks of csi_mount.sh against hostpathplugin, of github.com/kubernetes-csi/csi-driver-host-path.
peers=hostpathplugin
. "$(dirname "$0")/../lib/service_peers.sh"
# shellcheck disable=SC2016 # the plugin's shell expands it
plugin_command='exec /plugin/hostpathplugin --endpoint "$CSI_ENDPOINT" --nodeid node --statedir /storage'
plugin_volumes='"/src/build/test/peers:/plugin:ro"'

. /src/tests/integration/lib/csi_mount_checks.sh
end_test
