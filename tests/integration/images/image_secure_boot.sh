#!/usr/bin/env bash
# (long) Secure Boot with own keys: firmware without keys takes those of a disk image; from then on the signed image starts, and a changed
# one, one of another key and an unsigned one do not. Then the key changes: two images bring what `steppe-image rotate` made, and in the end the old
# key's image is refused and the next one's starts, by a boot loader that the next key signed.
. "$(dirname "$0")/../lib/image_guest.sh"

for name in ours theirs next; do "$bin/steppe-image" keygen "$work/$name" -name "$name" >/dev/null || bad "a key"; done
signed_by() { printf 'sign {\n  key = "%s.key"\n  certificate = "%s.crt"\n%s}\n' "$work/$1" "$work/$1" "${2:-}"; }
keys=/usr/share/OVMF/OVMF_VARS_4M.fd # none at all: setup mode
build() { "$bin/steppe-image" build "$1" -o "$2" -disk 192MiB >"$work/out" 2>&1 || { bad "build $1"; cat "$work/out"; exit 1; }; }
secure() {
  cp --remove-destination "$keys" "$work/vars"
  printf '%s\n' -machine q35,smm=on -global driver=cfi.pflash01,property=secure,value=on -drive if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.secboot.fd \
    -drive "if=pflash,format=raw,file=$work/vars" -drive "if=none,id=disk,format=raw,snapshot=${snapshot:-on},file=$1" -device virtio-blk-pci,drive=disk,bootindex=0
}
starts() { mapfile -t words < <(secure "$2"); guest "$work/log" "${words[@]}"; until_line "$1" "$work/log" '^steppe: ready$'; }
refuses() {
  mapfile -t words < <(secure "$2"); guest "$work/log" "${words[@]}"; until_line "$1" "$work/log" '[Aa]ccess [Dd]enied|[Ss]ecurity [Vv]iolation'
  if grep -aq '^steppe: ' "$work/log"; then bad "$1: it started nevertheless"; fi
}
# put DISK FILE: in place of the image on the disk's ESP.
put() { mcopy -o -i "$1@@1048576" "$2" ::/EFI/Linux/steppe-0.0.7.efi; }

spec "$work/ours.hcl" '"loop", "squashfs", "overlay"' "$(signed_by ours $'  enroll = "force"\n')"
build "$work/ours.hcl" "$work/good"
disk=$work/good/steppe-0.0.7-amd64.raw image=$work/good/steppe-0.0.7-amd64.efi
spec "$work/plain.hcl" '"loop", "squashfs", "overlay"'
build "$work/plain.hcl" "$work/plain"
plain=$work/plain/steppe-0.0.7-amd64.raw
starts "firmware without keys: an unsigned one starts" "$plain"

mapfile -t words < <(secure "$disk"); guest "$work/log" "${words[@]}"
until_line "firmware without keys takes those of the disk" "$work/log" 'Custom Secure Boot keys successfully enrolled'
for _ in $(seq 100); do [ -d "/proc/$guest_pid" ] || break; sleep 0.2; done # it resets itself, which ends it here
end_guest; cp "$work/vars" "$work/enrolled"; keys=$work/enrolled
if grep -aq '^steppe: ' "$work/log"; then bad "an image was started before that counted"; fi
starts "signed by the enrolled key: it starts" "$disk"

cp "$image" "$work/changed"; size=$(stat -c %s "$image")
printf 'x' | dd of="$work/changed" bs=1 seek=$((size / 2)) conv=notrunc status=none
cmp -s "$image" "$work/changed" && printf 'y' | dd of="$work/changed" bs=1 seek=$((size / 2)) conv=notrunc status=none
cp "$disk" "$work/disk"; put "$work/disk" "$work/changed"
refuses "one byte changed: it is refused" "$work/disk"

"$bin/steppe-image" sign "$image" -key "$work/theirs.key" -cert "$work/theirs.crt" -o "$work/foreign" >/dev/null || bad "a foreign signature"
put "$work/disk" "$work/foreign"
refuses "signed by another key: it is refused" "$work/disk"

refuses "nothing signed, the boot loader neither: it is refused" "$plain"

# ---- Another key

"$bin/steppe-image" rotate "$work/ours" "$work/next" -o "$work/rotation" >"$work/out" || { bad "a rotation"; cat "$work/out"; exit 1; }
# change STEP KEY: an image that KEY signed and that brings this step.
change() {
  spec "$work/$1.hcl" '"loop", "squashfs", "overlay"' "$(signed_by "$2" "  rotation = \"$work/rotation/$1\""$'\n')" "${machine_programs[@]}"
  build "$work/$1.hcl" "$work/$1"
}
change first ours; change last next
cat >"$work/machine.hcl" <<'HCL'
version = 1
identity { hostname = "node-1" }
agent {
  bind_addr = "0.0.0.0"
  server {
    enabled          = true
    bootstrap_expect = 1
  }
}
HCL
# does NAME DISK PATTERN...: a machine of that disk starts, keeps what it writes there, and its log has all of them in the end. Its firmware's variables are
# the next one's.
does() {
  local name=$1 disk=$2 all pattern
  shift 2
  mapfile -t words < <(snapshot=off secure "$disk")
  guest "$work/log" "${words[@]}" -netdev "user,id=net,hostfwd=tcp:127.0.0.1:$api_port-:4646" -device virtio-net-pci,netdev=net,romfile= \
    -fw_cfg "name=opt/steppe/config,file=$work/machine.hcl"
  until_line "$name: it starts" "$work/log" '^steppe: ready$' || return 1
  for _ in $(seq "${STEPPE_VM_DEADLINE:-900}"); do
    steppe machine logs -n 5000 >"$work/out" 2>&1
    all=yes
    for pattern in "$@"; do grep -Eq -- "$pattern" "$work/out" || all=no; done
    [ $all = no ] || break
    sleep 1
  done
  # A machine that found an image good before: none else takes a key away.
  steppe machine bless >"$work/out.bless" 2>&1 || { bad "$name: what runs is good"; cat "$work/out.bless"; }
  if [ $all = yes ]; then ok "$name"; else bad "$name"; grep slots "$work/out" || tail -n 20 "$work/out"; fi
  end_guest; cp "$work/vars" "$work/changed-vars"; keys=$work/changed-vars
}
disk=$work/first/steppe-0.0.7-amd64.raw
cp "$disk" "$work/disk"; put "$work/disk" "$work/last/steppe-0.0.7-amd64.efi"
refuses "signed by the next key, too early: it is refused" "$work/disk"
does "the old key's image brings the next key" "$disk" 'db\.add\.auth: .*updated' 'KEK\.add\.auth: .*updated' 'PK\.auth: .*updated'
put "$disk" "$work/last/steppe-0.0.7-amd64.efi"
does "the next key's image starts, and takes the old key out" "$disk" 'loader\.efi: it is the boot loader' 'KEK\.auth: .*updated' 'db\.auth: .*updated'
does "nothing of the old key is needed" "$disk" "Steppe agent started"
put "$disk" "$image"
refuses "what the old key signed is refused" "$disk"
end_test
