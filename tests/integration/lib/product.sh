# Sourced after image_guest.sh by the tests that boot the product's image on emulated hardware.
# shellcheck disable=SC2154,SC2034 # variables are shared with image_guest.sh and the script that sources this
images=$work/products
key=$image_key
mkdir "$images"
make_image_key

# product NAME SPEC BUILD-WORDS...: provides $images/NAME, signed. Unless the words say otherwise, its version is 0.1.0
# and its compression is fast.
product() {
  cached_image "$images/$1" "$2" -var "bin=$bin" -var version=0.1.0 -var compression=fast -sign "$key" "${@:3}" ||
    { bad "the image $1 is built"; exit 1; }
}
# default_product [BUILD-WORDS...]
# shellcheck disable=SC2120 # the words are optional
default_product() {
  product default /src/image/steppe.hcl -disk 1GiB -iso -netboot "$@"
  default=$images/default/steppe-0.1.0-amd64
}
# new_disk FILE CONFIGURATION: a copy of the default image's disk.
new_disk() {
  cp --sparse=always "$default.raw" "$1"; truncate -s 4G "$1"
  mcopy -i "$1@@1M" "$2" ::/steppe.hcl
}

uefi=(-drive "if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.fd" -drive "if=pflash,format=raw,file=$work/vars")
# pc MEMORY-MIB QEMU-WORDS...: a q35 with SeaBIOS, unless the words have $uefi. `monitor COMMAND` asks its QEMU. $dhcp has more
# options for its network.
pc() {
  end_guest
  cp /usr/share/OVMF/OVMF_VARS_4M.fd "$work/vars"
  readies=$(said '^steppe: ready$')
  /src/tests/vm/qemu -machine q35 -smp 1 -m "$1" -nodefaults -display none -device virtio-rng-pci \
    -chardev "file,id=console,path=$console,append=on" -serial chardev:console -monitor "unix:$work/monitor,server,nowait" \
    -netdev "user,id=net,hostfwd=tcp:127.0.0.1:$api_port-:4646${dhcp:-}" -device virtio-net-pci,netdev=net,romfile= "${@:2}" </dev/null >>"$work/qemu.out" 2>&1 &
  guest_pid=$!
}
monitor() {
  python3 - "$work/monitor" "$1" <<'PY'
import socket, sys
qemu = socket.socket(socket.AF_UNIX)
qemu.connect(sys.argv[1])
qemu.sendall(sys.argv[2].encode() + b"\n")
text = b""
while text.count(b"(qemu) ") < 2:
    text += qemu.recv(65536) or sys.exit("QEMU has closed its monitor")
print(text.decode(errors="replace"))
PY
}
comes_up() { readies=$((readies + 1)); seen "$1" "$readies" '^steppe: ready$' || exit 1; }
# eventually NAME PATTERN COMMAND...
eventually() {
  local limit=$((SECONDS + ${STEPPE_VM_DEADLINE:-900}))
  while [ $SECONDS -lt $limit ] && [ -d "/proc/$guest_pid" ]; do
    "${@:3}" >"$work/out" 2>&1
    grep -Eq -- "$2" "$work/out" && { ok "$1"; return 0; }
    sleep 2
  done
  bad "$1: never \"$2\""; tail -n 40 "$work/out"; tail -n 15 "$console"; return 1
}
