# Sourced by the tests that boot the generic image, with $image_words for tools/image. Guest N has 10.97.0.N, by DHCP on a
# bridge that leads nowhere. STEPPE_GENERIC names a folder that has such an image already, with its keys as key.*.
# shellcheck disable=SC2154 # variables of the script that sources this, and of the libraries
if [ -z "${STEPPE_GENERIC:-}" ]; then
  . /src/tests/vm/image_cache.sh
  export STEPPE_BIN=${STEPPE_BIN:-/src/build/release/bin} STEPPE_GENERIC
  STEPPE_GENERIC=$(mktemp -d /src/build/generic-XXXXXX)
  trap 'rm -rf "$STEPPE_GENERIC"' EXIT
  "$STEPPE_BIN/steppe-image" keygen "$STEPPE_GENERIC/key" >/dev/null &&
    with_package_store /src/tools/image -sign "$STEPPE_GENERIC/key" -o "$STEPPE_GENERIC" -var version=0.1.0 "${image_words[@]}" &&
    "$0" "$@"
  exit
fi
. /src/tests/integration/lib/container.sh
export STEPPE_TEST_TRIES=${STEPPE_TEST_TRIES:-3000} no_proxy='*'
touch "$work/agent.log"
mkdir "$work/www"
# shellcheck disable=SC2034 # for the script that sources this
files=http://10.97.0.254:8000

ip link add lan type bridge
ip addr add 10.97.0.254/24 dev lan
ip link set lan up
dnsmasq -d -C /dev/null -p 0 -i lan -l "$work/leases" -F 10.97.0.0,static -G 02:00:00:00:00:01,10.97.0.1 -G 02:00:00:00:00:02,10.97.0.2 2>/dev/null &
started+=($!)
busybox httpd -f -p 8000 -h "$work/www" &
started+=($!)

flash() { xz -dc "$STEPPE_GENERIC"/*-amd64.img.xz >"$work/stick-$1"; truncate -s 6G "$work/stick-$1"; }

# boot N QEMU-WORDS...: the stick is second in the boot order.
boot() {
  cp /usr/share/OVMF/OVMF_VARS_4M.fd "$work/vars-$1"
  ip tuntap add "tap$1" mode tap
  ip link set "tap$1" master lan up
  /src/tests/vm/qemu -machine q35 -smp 1 -m 1024 -nodefaults -display none -device virtio-rng-pci -serial stdio \
    -drive if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.fd -drive "if=pflash,format=raw,file=$work/vars-$1" \
    -netdev "tap,id=net,ifname=tap$1,script=no,downscript=no" -device "virtio-net-pci,netdev=net,romfile=,mac=02:00:00:00:00:0$1" \
    -drive "if=none,id=stick,format=raw,cache=unsafe,file=$work/stick-$1" -device qemu-xhci -device usb-storage,drive=stick,bootindex=1 \
    "${@:2}" </dev/null > >(sed -u "s/\r//g; s/^/guest-$1: /" >>"$work/agent.log") 2>&1 &
  started+=($!)
}
console() { grep -a "^guest-$1: " "$work/agent.log"; }
