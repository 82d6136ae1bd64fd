# Adds machines to lib/site.sh: QEMU guests on its bridge, which run the images of lib/site_images.sh.
#
# Machine mN gets 10.96.0.2N by DHCP. ${firmware[mN]} is uefi (the default), bios, secure, arm64, or uboot (lib/site_boards.sh).
# shellcheck disable=SC2154 # the libraries set the variables
. /src/tests/integration/lib/site.sh
declare -A firmware=() qemu_pid=() boots=()

# The servers wait for a guest that a busy host holds up, or that reboots.
# shellcheck disable=SC2034 # lib/site.sh reads it
server_settings='heartbeat_grace = "5m"'

for number in 1 2 3 4; do
  address[m$number]=10.96.0.2$number
  echo "02:00:00:00:01:0$number,10.96.0.2$number"
done >dhcp-hosts
dnsmasq -d -C /dev/null -p 0 -i lan --no-ping -l "$work/leases" -F 10.96.0.0,static --dhcp-hostsfile="$work/dhcp-hosts" 2>dhcp.log &
disown
mkdir www
busybox httpd -p 8000 -h www

console() { tr -d '\r' <"$work/$1/console"; }
is_off() { [ ! -d "/proc/${qemu_pid[$1]}" ]; }

# give_up WHAT: fails with $work/out and the consoles.
give_up() {
  local machine
  bad "$1"
  cat "$work/out"
  for machine in "${!qemu_pid[@]}"; do console "$machine" | tail -n 25 | sed "s/^/$machine: /"; done
  query allocations '.[].TaskStates[]?.Events[] | .Type + ": " + .DisplayMessage' | tail -n 15
  exit 1
}

# reaches NAME PATTERN COMMAND...: its output matches in the end, or the script ends. It ends at once if the machine
# is off whose console it reads, or which $needs names.
reaches() {
  local end=$((SECONDS + ${STEPPE_VM_DEADLINE:-900})) needed=${needs:-none} was_off=
  [ "$3" != console ] || needed=$4

  until "${@:3}" >"$work/out" 2>&1; grep -Eaq -- "$2" "$work/out"; do
    [ $SECONDS -lt $end ] || give_up "$1: never \"$2\""
    [ -z "$was_off" ] || give_up "$1: $needed went off before \"$2\""
    if [ -n "${qemu_pid[$needed]:-}" ] && is_off "$needed"; then was_off=yes; fi # Its last lines get one more look.
    sleep 1
  done
  ok "$1 (at $SECONDS s)"
}

# Prints QEMU and its words for a machine's board.
board_of() {
  local pc=(/src/tests/vm/qemu -machine q35) flash=if=pflash,format=raw arm64
  local code=$flash,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M variables=$flash,file=$work/$1/vars
  case ${firmware[$1]:-uefi} in
    bios) printf '%s\n' "${pc[@]}" ;;
    uefi) printf '%s\n' "${pc[@]}" -drive "$code.fd" -drive "$variables" ;;
    secure)
      printf '%s\n' "${pc[@]}" -machine smm=on -global driver=cfi.pflash01,property=secure,value=on \
        -drive "$code.secboot.fd" -drive "$variables" ;;
    uboot) uboot_board ;;
    arm64)
      arm64=$(/src/tools/sdk/arm64 path)
      printf '%s\n' "$arm64/usr/bin/qemu-system-aarch64" -machine virt -accel tcg -cpu max,pauth-impdef=on \
        -bios "$arm64/usr/share/qemu-efi-aarch64/QEMU_EFI.fd" ;;
  esac
}

# add_machine MACHINE: it has a blank disk, and is off.
add_machine() {
  mkdir "$work/$1"
  touch "$work/$1/console"
  mkfifo "$work/$1/keys"
  truncate -s "${machine_disk_size:-6G}" "$work/$1/disk"
  cp /usr/share/OVMF/OVMF_VARS_4M.fd "$work/$1/vars"
  must ip tuntap add "to-$1" mode tap
  ip link set "to-$1" master lan up
}

# add_flashed MACHINE IMAGE: its disk has the image, so it needs no installation.
add_flashed() {
  add_machine "$1"
  must dd if="$(echo "$site_images/$2"/*.raw)" of="$work/$1/disk" bs=1M conv=sparse,notrunc
}

# start_machine MACHINE [QEMU-WORDS...]: $card has more options for its network card.
start_machine() {
  local board
  mapfile -t board < <(board_of "$1")

  # Linux shares the processors among sessions first (autogroups, sched(7)), and each agent of each script has its own.
  setsid "${board[@]}" -smp 1 -m 1024 -nodefaults -display none -serial stdio -device virtio-rng-pci \
    -netdev "tap,id=net,ifname=to-$1,script=no,downscript=no" \
    -device "virtio-net-pci,netdev=net,mac=02:00:00:00:01:0${1#m},romfile=${card:-}" \
    -drive "if=none,id=disk,format=raw,file=$work/$1/disk" -device virtio-blk-pci,drive=disk,bootindex=1 \
    "${@:2}" <>"$work/$1/keys" >>"$work/$1/console" 2>&1 &
  qemu_pid[$1]=$!
  disown
}

# ask_qemu MACHINE COMMAND: needs the QEMU words -monitor "unix:$work/MACHINE/monitor,server,nowait".
ask_qemu() {
  python3 - "$work/$1/monitor" "$2" <<'PY'
import socket, sys
qemu = socket.socket(socket.AF_UNIX)
qemu.connect(sys.argv[1])
qemu.sendall(sys.argv[2].encode() + b"\n")
text = b""
while text.count(b"(qemu) ") < 2:
    text += qemu.recv(65536) or sys.exit("QEMU has closed its monitor")
PY
}

# The guest loses what it has not sent to its disk. machines/power_cuts.sh also loses what the disk has not flushed.
cut_power() { kill -KILL "${qemu_pid[$1]}"; await is_off "$1"; }

# start_from_stick MACHINE IMAGE [QEMU-WORDS...]: the machine goes off when it restarts, so that the stick can be removed.
start_from_stick() {
  cp --sparse=always "$site_images/$2"/*.raw "$work/$1/stick"
  start_machine "$1" -no-reboot -drive "if=none,id=stick,format=raw,file=$work/$1/stick" -device qemu-xhci \
    -device usb-storage,drive=stick,removable=on,bootindex=0 "${@:3}"
}

# ask_setup MACHINE PATH [CURL-ARGUMENT...]: asks as the set-up page does, with the key and the code from the console.
shown_by() { console "$1" | sed -n "s/.*maintenance: $2 //p" | tail -n 1; }
ask_setup() {
  curl -sSk -m 60 --pinnedpubkey "$(shown_by "$1" pin)" -H "Authorization: Bearer $(shown_by "$1" code)" \
    "https://${address[$1]}:4646/v1/$2" "${@:3}"
}

# install_machine MACHINE ROLE [JSON-MEMBER]: installs one that has started from a stick, with a join token.
install_machine() {
  reaches "$1 starts from the stick, and waits" 'maintenance: pin ' console "$1"
  needs=$1 reaches "$1 offers its disk" '"vda"' ask_setup "$1" setup/hardware

  must ask_setup "$1" setup --fail-with-body -X PUT \
    -d "{\"Name\": \"$1\", \"Disk\": \"vda\", \"JoinToken\": \"$(join_token "$2")\"${3:+, $3}}"
  needs=$1 reaches "$1 ends its installation" '"(installed|failed)"' ask_setup "$1" setup
  grep -q '"installed"' "$work/out" || give_up "$1 is installed"

  ask_setup "$1" setup/reboot -X PUT >/dev/null
  await is_off "$1"
}

joins() { needs=$1 reaches "$1 is a node of the cluster" " $1 .* ready" steppe node status; }
slots_of() { steppe machine slots -node "$1" -json | jq -r '[.Slots[] | .File + ":" + .State] | join(" ")'; }
on_machine_page() { STEPPE_ADDR=$NOMAD_ADDR node /src/agent/ui/tests/machine.js "$@"; }

# The job brings its image as an artifact, so that it runs on machines without a registry mirror.
pack_container_image() {
  tar -cf layer.tar -C /usr bin/busybox
  jq -n --arg layer "sha256:$(sha256sum <layer.tar | cut -c1-64)" \
    '{architecture: "amd64", os: "linux", config: {}, rootfs: {type: "layers", diff_ids: [$layer]}}' >config.json
  echo '[{"Config": "config.json", "RepoTags": ["journal:1"], "Layers": ["layer.tar"]}]' >manifest.json
  tar -cf www/journal.image manifest.json config.json layer.tar
}

# run_journal MACHINE: runs a container that appends the id of each boot to a file on a volume, and serves that file.
run_journal() {
  [ -e www/journal.image ] || pack_container_image
  printf 'type = "host"\nname = "%s"\nnode_id = "%s"\n' "$1" "$(node_id "$1")" >volume.hcl
  must steppe volume create volume.hcl
  sed "s/MACHINE/$1/" /src/tests/vm/journal.nomad.hcl >journal.hcl
  must steppe job run -detach journal.hcl
  journal_grows "$1" "a container on $1 writes to a volume"
}
journal_of() { curl -fsS -m 10 "http://${address[$1]}:8080/boots" | uniq | tr '\n' ' '; }

# journal_grows MACHINE NAME: the container answers with all that it had before, and with a further boot.
journal_grows() {
  needs=$1 reaches "$2" "^${boots[$1]:-}([0-9a-f-]{36} )+$" journal_of "$1"
  boots[$1]=$(cat "$work/out")
}

# offer_image NAME TAG: serves a stand-in as an archive, for machines without a registry mirror.
offer_image() (
  local from=http://$gateway:5000/v2/library/$1 accept='Accept: application/vnd.oci.image' blob
  mkdir "$1.image" && cd "$1.image" || exit 1
  blob=$(curl -fsS -H "$accept.index.v1+json" "$from/manifests/$2" | jq -r '.manifests[0].digest') || exit 1
  curl -fsS -H "$accept.manifest.v1+json" "$from/manifests/$blob" |
    jq "[{Config: .config.digest[7:], RepoTags: [\"$1:$2\"], Layers: [.layers[].digest[7:]]}]" >manifest.json || exit 1
  for blob in $(jq -r '.[] | .Config, .Layers[]' manifest.json); do curl -fsS -o "$blob" "$from/blobs/sha256:$blob" || exit 1; done
  tar -cf "../www/$1.image" -- *
)

# add_guest MACHINE [ROLE [QEMU-WORDS...]]: starts a client, or that role, from a disk with the image `first` and a join token.
add_guest() {
  add_flashed "$1" first
  printf 'version = 1\nidentity { hostname = "%s" }\njoin { token = "%s" }\n' "$1" "$(join_token "${2:-client}")" >"$work/$1/steppe.hcl"
  must mcopy -i "$work/$1/disk@@1M" "$work/$1/steppe.hcl" ::
  start_machine "$1" "${@:3}"
}

# roll_out IMAGE VERSION STATUS [FLAG...]: publishes the image, and waits until its rollout has stopped with that status.
roll_out() {
  must steppe image publish "$site_images/$1/steppe-$2-amd64.efi"
  must steppe rollout start -detach -soak 1s "${@:4}" "$2"
  reaches "the rollout of $2 comes to an end" '^Status += (complete|paused|failed|aborted)' steppe rollout status
  grep -Eq "^Status += $3" "$work/out" || give_up "the rollout of $2 is $3"
}
