#!/usr/bin/env bash
# CSI on one node, with csi_plugin.py: a volume is created, staged, published to a task, unpublished and deleted.
packages=python3-grpcio packages_in=grpc
. "$(dirname "$0")/../lib/container.sh"
plugin_command="PYTHONPATH=/grpc/usr/lib/python3/dist-packages LD_LIBRARY_PATH=/grpc/usr/lib/$(uname -m)-linux-gnu"
plugin_command+=" exec /usr/bin/python3 /plugin/csi_plugin.py /storage node"
plugin_volumes='"/cache/stand-ins/grpc:/grpc:ro", "/src/tests/integration/programs:/plugin:ro"'
mkdir "$work/plugin"
for fault in CreateVolume=ABORTED ControllerPublishVolume=NOT_FOUND NodeStageVolume=DEADLINE_EXCEEDED \
  NodePublishVolume=RESOURCE_EXHAUSTED DeleteVolume=UNAVAILABLE; do
  echo "${fault#*=}" >"$work/plugin/fail-${fault%=*}"
done

. /src/tests/integration/lib/csi_mount_checks.sh
expect "five calls have failed once on the way" test -z "$(find "$work/plugin" -name 'fail-*')"
calls() { sed -n 's/^node \(.*\)Volume$/\1/p' "$work/plugin/calls" | uniq | paste -sd' '; }
use='ControllerPublish NodeStage NodePublish NodeUnpublish NodeUnstage ControllerUnpublish'
expect_text "the plugin was called in the order of the specification" "^Create $use $use Delete\$" calls
end_test
