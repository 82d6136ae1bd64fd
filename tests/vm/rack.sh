# Sourced by tests/vm/run: one machine with a stick brings up a rack.
#
# The guests are on a bridge in a network namespace of their own, which goes with the test. A DHCP server gives addresses there and knows
# nothing of booting. The first machine has the disk image (on virtio: the small kernel knows no USB) and takes introduced nodes alone; the others
# have no disk, and start one after the other.
# Each is seen to be kept out before it is let in. STEPPE_VM_WAYS="pxe http ipxe" says which of them are tried.
# shellcheck disable=SC2034,SC2154 # variables are shared with the script that sources this

# name | tags | what it shows
racks='
rack|long|blank machines start from another one and join: UEFI PXE and approval by hand, HTTP boot and the list, dnsmasq with iPXE and the key
'
rack_net=10.88.0

rack_steppe() { timeout "$deadline" env STEPPE_ADDR="http://$rack_net.1:4646" "$build/bin/steppe" "$@"; }
rack_console() { tr -d '\r' <"$work/$1/serial" | sed 's/\x1b\[[0-9;=]*[A-Za-z]//g'; }
rack_shows() { rack_console "$1" | grep -aE -- "$2" >/dev/null; }
rack_has_node() { rack_steppe operator api /v1/nodes | jq -e --arg name "$1" 'any(.Name == $name and .Status == "ready")'; }

rack_fail() {
  local machine
  printf 'FAIL %-15s %3d s  %s\n' rack "$SECONDS" "$1"
  tail -n 20 "$work/out"
  for machine in first ${blank:-}; do printf -- '--- the console of %s\n' "$machine"; rack_console "$machine" | tail -n 40; tail -n 3 "$work/$machine/qemu.log"; done
  rack_steppe machine logs 2>&1 | tail -n 30
  exit 1
}
# WHAT COMMAND...: once, or until it succeeds.
rack_must() { "${@:2}" >"$work/out" 2>&1 || rack_fail "$1"; }
rack_until() {
  local end=$((SECONDS + deadline))
  until "${@:2}" >"$work/out" 2>&1; do
    [ "$SECONDS" -lt "$end" ] && [ -d "/proc/$guest" ] || rack_fail "not seen: $1"
    sleep 2
  done
  printf '     %-15s %3d s  %s\n' rack "$SECONDS" "$1"
}
rack_kept_out() { ! rack_has_node "$1" >"$work/out" 2>&1 || rack_fail "$1 is a node before it was let in"; }

# The DHCP server has a namespace of its own: `netboot proxy` needs its port.
rack_network() {
  ip link set lo up
  ip link add name rack type bridge
  ip address add "$rack_net.254/24" dev rack
  ip link set rack up
  unshare --net sh -c "until ip link set site up 2>/dev/null; do sleep 0.1; done; ip address add $rack_net.253/24 dev site
    exec dnsmasq --no-daemon --conf-file=/dev/null --port=0 --no-ping --leasefile-ro --dhcp-range=$rack_net.100,$rack_net.199" >"$work/dhcp.log" 2>&1 &
  started+=($!)
  while [ "$(readlink "/proc/$!/ns/net")" = "$(readlink /proc/self/ns/net)" ]; do sleep 0.1; done
  ip link add name uplink type veth peer name site netns $!
  ip link set uplink master rack up
}

# NAME NUMBER CARD'S-OPTIONS WORDS...: sets guest. Without erms and fsrm memory is not copied byte by byte, which is slow to emulate.
rack_power_on() {
  local name=$1 number=$2 card=$3 firmware
  mkdir -p "$work/$name"; : >"$work/$name/serial"
  mapfile -t firmware < <(media_firmware "$work/$name")
  ip tuntap add "tap$number" mode tap
  ip link set "tap$number" master rack up
  /src/tests/vm/qemu -smp 1 -m 1024 -nodefaults -display none -no-reboot -serial "file:$work/$name/serial" -device virtio-rng-pci \
    "${firmware[@]}" -uuid "5ea7c0de-0000-4000-8000-00000000000$number" -fw_cfg name=opt/org.tianocore/IPv6PXESupport,string=n \
    -netdev "tap,id=net,ifname=tap$number,script=no,downscript=no" -device "virtio-net-pci,netdev=net,mac=52:54:00:88:00:0$number,romfile=$card" \
    "${@:4}" </dev/null >"$work/$name/qemu.log" 2>&1 &
  guest=$!
  started+=("$guest")
}

rack_first() {
  cp --sparse=always "$image.raw" "$work/stick"
  mcopy -i "$work/stick@@1M" - ::/steppe.hcl <<HCL
version = 1
identity {
  hostname = "first"
}
network {
  link "rack" {
    mac       = "52:54:00:88:00:01"
    dhcp      = false
    addresses = ["$rack_net.1/24"]
    gateway   = "$rack_net.254"
  }
}
join {
  servers = ["$rack_net.1"]
  key     = "$(openssl rand -base64 32)"
}
agent {
  bind_addr = "0.0.0.0"
  server {
    client_introduction {
      enforcement = "strict"
    }
  }
}
HCL
  rack_power_on first 1 '' -drive "if=none,id=stick,format=raw,file=$work/stick" -device virtio-blk-pci,drive=stick,bootindex=0
  rack_until "the first machine is ready" rack_shows first '^steppe: ready$'
  rack_until "it is a node" rack_has_node first
  rack_until "it has published its image" rack_steppe image publish "$image.efi"
}

rack_pxe() {
  local code
  rack_must "network boot is not turned on" rack_steppe netboot enable -network "$rack_net.0/24" 0.0.7
  ! rack_steppe image remove 0.0.7 >"$work/out" 2>&1 || rack_fail "the offered image was removed"
  rack_power_on pxe 2 ,bootindex=0
  rack_until "pxe: a blank machine has the image by TFTP, and waits" rack_shows pxe 'netboot: waits at .* approve [0-9A-Z-]{14}'
  code=$(rack_console pxe | sed -n 's/.*steppe netboot approve \([0-9A-Z-]*\).*/\1/p' | tail -n 1)
  rack_must "no list of machines" rack_steppe netboot machines
  grep -q "^$code  *mac-52-54-00-88-00-02" "$work/out" || rack_fail "the list lacks the code $code"
  rack_kept_out steppe-525400880002
  rack_must "it is not approved" rack_steppe netboot approve -name by-hand "$code"
  rack_until "pxe: approved by its code, it is a node" rack_has_node by-hand
}

rack_http() {
  rack_must "network boot is not turned on" rack_steppe netboot enable -network "$rack_net.0/24" 0.0.7
  rack_power_on http 3 ,bootindex=0 -fw_cfg name=opt/org.tianocore/IPv4PXESupport,string=n
  rack_until "http: a blank machine has the image by HTTP boot, and waits" rack_shows http 'netboot: waits at'
  rack_kept_out steppe-525400880003
  rack_must "it is not allowed" rack_steppe netboot allow -name by-list 5ea7c0de-0000-4000-8000-000000000003
  rack_until "http: allowed by its UUID, it is a node" rack_has_node by-list
}

rack_ipxe() {
  local key
  rack_must "network boot is not turned on" rack_steppe netboot enable 0.0.7
  rack_must "no key is made" rack_steppe netboot key create
  key=$(cat "$work/out")
  STEPPE_ADDR="http://$rack_net.1:4646" "$build/bin/steppe" netboot proxy "$rack_net.0/24" >"$work/proxy.log" 2>&1 &
  started+=($!)
  rack_must "it is not denied" rack_steppe netboot deny 52:54:00:88:00:04
  rack_power_on ipxe 4 ,bootindex=0 -smbios "type=11,value=steppe:netboot_key=$key"
  rack_until "ipxe: by dnsmasq a denied machine has iPXE, and is refused" rack_shows ipxe 'Steppe: this machine is denied'
  kill "$guest"; wait "$guest" || true
  rack_power_on ipxe 5 ,bootindex=0 -smbios "type=11,value=steppe:netboot_key=$key"
  rack_until "ipxe: another one has the image, and is admitted by the key" rack_shows ipxe 'netboot: admitted by'
  rack_until "ipxe: it is a node" rack_has_node steppe-525400880005
}

rack_inside() {
  work=$(mktemp -d) started=() blank=
  trap 'kill "${started[@]}" 2>/dev/null || true; wait; rm -rf "$work"' EXIT
  builder=$build/bin/steppe-image make_image_key
  image=$(media_images node -sign "$image_key")
  rack_network
  rack_first
  for blank in ${STEPPE_VM_WAYS:-pxe http ipxe}; do
    "rack_$blank"
    kill "$guest"; wait "$guest" || true
  done
  printf 'ok   %-15s %3d s  blank machines joined: %s\n' rack "$SECONDS" "${STEPPE_VM_WAYS:-pxe http ipxe}"
}

run_rack() {
  unshare --net env build="$build" deadline="$deadline" bash -euo pipefail -c \
    "$(declare -f die); . '$repo/tests/vm/image_cache.sh'; . '$repo/tests/vm/media.sh'; . '$repo/tests/vm/rack.sh'; rack_inside" </dev/null
}
