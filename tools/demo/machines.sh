# The machines of tools/run: QEMU guests with UEFI firmware, each with its files in $state/node-N. They share a network
# whose frames travel by multicast on loopback. A second card leads to this host, which is 10.0.2.2 there.
# shellcheck disable=SC2154 # tools/demo/processes.sh sets the variables
lan=10.77.0 # machine N is .N

node_dir() { printf '%s/node-%s' "$state" "$1"; }
nodes() {
  local dir
  for dir in "$state"/node-[1-9]; do [ ! -d "$dir" ] || echo "${dir##*-}"; done
}
node_alive() { alive "node-$1/machine" qemu-system; }
any_node_alive() { local n; for n in $(nodes); do node_alive "$n" && return 0; done; return 1; }
is_connected() { node_alive "$1" && [ ! -e "$(node_dir "$1")/cut" ]; }
connected_nodes() { local n; for n in $(nodes); do ! is_connected "$n" || echo "$n"; done; }

# Sets $accelerator to kvm or tcg. KVM is tried only once, since one that hangs takes all of the time limit.
accelerator=${STEPPE_RUN_ACCEL:-}
choose_accelerator() {
  [ -z "$accelerator" ] || return 0
  accelerator=kvm
  sdk tools/sdk/try_firmware 10 -machine q35 -accel kvm -cpu host >"$state/kvm.log" 2>&1 || accelerator=tcg
}

# A machine that has a join token joins, and the one without creates the cluster.
write_node_config() {
  local n=$1 dir join='' create=''
  dir=$(node_dir "$n")
  if [ -s "$dir/join.token" ]; then
    join="join { token = \"$(cat "$dir/join.token")\" }"
  else
    create="cluster {
    enabled         = true
    create          = true
    bootstrap_token = \"$(cat "$state/admin.token")\"
  }"
  fi

  install -m 600 /dev/stdin "$dir/machine.hcl" <<HCL
version = 1
identity {
  hostname = "node-$n"
}
network {
  link "outside" {
    mac  = "52:54:00:77:01:0$n"
    dhcp = true
  }
  link "cluster" {
    mac       = "52:54:00:77:00:0$n"
    addresses = ["$lan.$n/24"]
  }
}
$join
agent {
  $create
  advertise {
    http = "$lan.$n"
    rpc  = "$lan.$n"
    serf = "$lan.$n"
  }
  client {
    # The default route's interface has the same address on every machine.
    network_interface = "{{ GetAllInterfaces | include \"network\" \"$lan.0/24\" | limit 1 | attr \"name\" }}"
  }
  plugin "docker" {
    config {
      registry "10.0.2.2:$(registry_port)" {
        plain_http = true
      }
    }
  }
}
HCL
}

image_digest() { sed -n 's/^  sha256 //p' "$state/image/log" 2>/dev/null; }
has_current_image() { [ "$(cat "$(node_dir "$1")/machine.image" 2>/dev/null)" = "$(image_digest)" ]; }

# machine.image is written last, so that half of a disk is never taken for a machine.
make_node_disk() {
  local dir
  dir=$(node_dir "$1")
  mkdir -p "$dir"
  rm -f "$dir/machine.image"

  # The file is sparse. The machine makes its partitions behind the image.
  install -m 600 /dev/null "$dir/machine.raw" && cp --sparse=always "$state"/image/*.raw "$dir/machine.raw" &&
    truncate -s 12G "$dir/machine.raw" && sdk cp /usr/share/OVMF/OVMF_VARS_4M.fd "$dir/firmware.vars" &&
    image_digest >"$dir/machine.image" || die "the disk of node-$1 could not be made"
}

power_on() {
  local n=$1 dir processor=(-accel kvm -cpu host) forwards waited=0
  node_alive "$n" && return 0
  dir=$(node_dir "$n")
  forwards="hostfwd=tcp:127.0.0.1:$(tls_port "$n")-:4646,hostfwd=tcp:127.0.0.1:$(web_port "$n")-:8080"

  choose_accelerator
  # Without erms and fsrm, a guest does not copy memory byte by byte, which is slow to emulate.
  [ "$accelerator" = kvm ] || processor=(-accel tcg -cpu "max,erms=off,fsrm=off")
  write_node_config "$n"
  rm -f "$dir/cut"
  : >"$dir/console.log"

  launch "node-$n/machine" qemu-system-x86_64 -name "steppe-node-$n" -machine q35 "${processor[@]}" -smp 1 -m 2048 \
    -nodefaults -display none -serial "file:$dir/console.log" -qmp "unix:$dir/qmp,server=on,wait=off" \
    -fw_cfg "name=opt/steppe/config,file=$dir/machine.hcl" -device virtio-rng-pci -device i6300esb \
    -drive if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.fd \
    -drive "if=pflash,format=raw,file=$dir/firmware.vars" -drive "if=virtio,format=raw,file=$dir/machine.raw" \
    -netdev "user,id=outside,$forwards" -device "virtio-net-pci,netdev=outside,mac=52:54:00:77:01:0$n,romfile=" \
    -netdev "socket,id=lan,mcast=230.0.0.77:$((port + 20)),localaddr=127.0.0.1" \
    -device "virtio-net-pci,id=lan0,netdev=lan,mac=52:54:00:77:00:0$n,romfile="

  until [ -s "$dir/console.log" ]; do
    [ -d "/proc/$(cat "$dir/machine.pid")" ] || { cat "$dir/machine.log"; die "QEMU did not start node-$n"; }
    [ $((++waited)) -lt 600 ] || die "the firmware of node-$n is silent: tools/run --stop, then try STEPPE_RUN_ACCEL=tcg"
    sleep 0.2
  done
}
power_off() { end "node-$1/machine" qemu-system KILL; }

# A machine's plug to the others, in or out: set_link of QEMU's monitor.
set_plug() {
  sdk python3 - "$(node_dir "$1")/qmp" "$2" <<'PY'
import json, socket, sys
with socket.socket(socket.AF_UNIX) as monitor:
    monitor.settimeout(10)
    monitor.connect(sys.argv[1])
    lines = monitor.makefile("rw")
    lines.readline()
    for command in ({"execute": "qmp_capabilities"}, {"execute": "set_link", "arguments": {"name": "lan0", "up": sys.argv[2] == "in"}}):
        lines.write(json.dumps(command) + "\n")
        lines.flush()
        while "return" not in (answer := json.loads(lines.readline())):
            if "error" in answer:
                sys.exit(answer["error"]["desc"])
PY
}
