# Sourced, in place of lib/data.sh, by tests whose peers are programs of the host: those that $peers names, in PATH.
# They run beside the portable program in network, mount and process namespaces of their own, which have only loopback.
if [ $$ != 1 ]; then
  [ "$(id -u)" = 0 ] || { echo "SKIPPED ${0##*/}: namespaces need root"; exit 0; }
  for name in ${peers:?} jq; do
    command -v "$name" >/dev/null || { echo "SKIPPED ${0##*/}: no $name in PATH"; exit 0; }
  done
  exec unshare --net --ipc --pid --fork --kill-child --mount-proc "$0"
fi

ip link set lo up
mount -t tmpfs tmpfs /dev/shm
checkout=$(realpath "$(dirname "$0")/../../..")
export STEPPE_BIN=$checkout/build/release/portable no_proxy='*'
. "$checkout/tests/integration/lib/data.sh"
