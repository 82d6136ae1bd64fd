#!/usr/bin/env bash
# (long) The image and its extensions have the modules that the manual lists, and a machine uses Java, QEMU, RAID and the guest agent.
# shellcheck disable=SC2016 # scripts for the guest, and the manual's backticks
here=$(dirname "$0")
. "$here/../lib/image_guest.sh"
. "$here/../lib/product.sh"
. "$here/../lib/host.sh"
manual=/src/docs/reference/tasks-on-machines.md
variables=()
for variable in $(grep -oE '[a-z_]+=true' $manual | sort -u) guest_agent=true; do variables+=(-var "$variable"); done
product programs /src/image/steppe.hcl "${variables[@]}" -disk 2GiB
default=$images/programs/steppe-0.1.0-amd64

rows=0
while IFS='|' read -r _ use modules place _; do
  file=$default.efi
  [[ $place =~ ([a-z_]+)=true ]] && file=$default.extensions/${BASH_REMATCH[1]//_/-}.ext
  "$bin/steppe-image" inspect "$file" | tr - _ >"$work/files"
  lacking=
  for module in $(grep -o '`[^`]*`' <<<"$modules" | tr -d '`'); do grep -q "/$module\.ko" "$work/files" || lacking+=" $module"; done
  [ -z "$lacking" ] && ok "the manual's modules for${use% }" || bad "${file##*/} lacks$lacking"
  rows=$((rows + 1))
done < <(sed -n '/^## Kernel modules/,/^## /p' $manual | grep '^|.*`' | grep -v 'only on arm64')
[ $rows -gt 10 ] || bad "the manual has its table of modules"

cat >"$work/machine.hcl" <<'HCL'
version = 1
time { servers = ["127.0.0.1"] }
kernel {
  module "zram" { parameters = { num_devices = 2 } }
  module "rbd" {}
  module "binfmt_misc" {}
}
agent {
  bind_addr     = "0.0.0.0"
  machine_debug = true
  client {
    mount "mirror" {
      label = "mirror"
      path  = "/mirror"
    }
  }
}
HCL
new_disk "$work/disk" "$work/machine.hcl"
truncate -s 6G "$work/disk"
truncate -s 32M "$work"/{left,right}
start() {
  pc 1536 -drive "if=virtio,format=raw,file=$work/disk" -drive "if=virtio,format=raw,file=$work/left" "$@" -device virtio-serial \
    -chardev "socket,id=agent,path=$work/agent,server=on,wait=off" -device virtserialport,chardev=agent,name=org.qemu.guest_agent.0
  comes_up "the machine starts"
}
ask_guest_agent() {
  python3 - "$work/agent" "$1" <<'PY'
import json, socket, sys
agent = socket.socket(socket.AF_UNIX)
agent.settimeout(10)
agent.connect(sys.argv[1])
agent.sendall(json.dumps({"execute": sys.argv[2]}).encode() + b"\n")
print(agent.makefile().readline())
PY
}

start -drive "if=virtio,format=raw,file=$work/right"
shows "modules of extensions are loaded" '^loaded$' 'ls -d /dev/zram1 /sys/bus/rbd /sys/module/binfmt_misc && echo loaded'
memory=300 submit java java 'class = "sun.security.tools.keytool.Main"
  jvm_options = ["-Xint"]
  args        = ["-list", "-cacerts"]'
prints "Java runs, and has the machine's authorities" java 'contains 1[0-9][0-9] entries'
memory=300 submit qemu qemu 'image_path = "local/disk"' 'template {
  data        = "blank"
  destination = "local/disk"
  perms       = "0666"
}'
prints "QEMU starts its firmware" qemu 'SeaBIOS'
steppe job stop -detach qemu >/dev/null

on_host 'mdadm --create /dev/md0 --quiet --run --level 1 --raid-devices 2 --assume-clean /dev/vdb /dev/vdc && mkfs.ext4 -q -L mirror /dev/md0'
eventually "a new array is mounted" '/data/host/mirror .* ext4' steppe machine mounts
on_host 'echo mirrored >/data/host/mirror/note'

eventually "the guest agent tells the address" '10\.0\.2\.15' ask_guest_agent guest-network-get-interfaces
eventually "and runs no command" 'disabled' ask_guest_agent guest-exec
ask_guest_agent guest-shutdown >/dev/null 2>&1
timeout "${STEPPE_VM_DEADLINE:-900}" tail --pid="$guest_pid" -f /dev/null && ok "it powers the machine off" || bad "it powers the machine off"

start
eventually "the array comes back without one disk" '^mirrored$' on_host 'cat /data/host/mirror/note'
power_off "it powers off"
end_test
