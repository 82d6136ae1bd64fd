#!/usr/bin/env bash
# (long) Slots on a real disk under UEFI firmware, by the machine's API: two names on one chain are repaired; what is no image for this machine is
# refused; one that panics falls back after three trials and is remembered; a newer one is staged once it has its extension, tried and blessed; one whose agent is never ready
# reboots itself. Each has beside it what must come out otherwise.
. "$(dirname "$0")/../lib/image_guest.sh"

for name in ours theirs; do "$bin/steppe-image" keygen "$work/$name" -name "$name" >/dev/null || bad "a key"; done
sign="sign {
  key         = \"$work/ours.key\"
  certificate = \"$work/ours.crt\"
}
limits { image = \"64MiB\" }"
build() { "$bin/steppe-image" build "$work/$1.hcl" -o "$work/$1" "${@:2}" >"$work/out" 2>&1 || { bad "image $1"; cat "$work/out"; exit 1; }; }
classes='"virtio", "fs"'
version=1.0 spec "$work/one.hcl" '"loop", "squashfs", "overlay"' "$sign" "${machine_programs[@]}"; build one -disk 256MiB
notes='extension "notes" {
  file "/usr/share/notes" { content = "of 2.0" }
}'
version=2.0 spec "$work/two.hcl" '"loop", "squashfs", "overlay"' "$sign"$'\n'"$notes" "${machine_programs[@]}"; build two
# As the agent it finds every configuration good and is never ready; as the first process it ends, on which the kernel panics.
printf '#include <unistd.h>\nint main(int n, char** words) {\n  if (n > 1 && words[1][0] == 0x61) pause();\n  return n > 1 && words[1][0] == 0x63 ? 0 : 1;\n}\n' | clang-19 -x c -static -o "$work/useless" - || bad "a useless program"
version=3.0 agent=$work/useless spec "$work/three.hcl" '"loop", "squashfs", "overlay"' "$sign" "${machine_programs[@]}"; build three

# The same, said to be for arm64 (ELF header, "e_machine").
cp "$work/useless" "$work/useless-amd64"; cp "$work/useless" "$work/useless-arm64"
printf '\xb7' | dd of="$work/useless-arm64" bs=1 seek=18 conv=notrunc status=none

# bare VERSION ARCHITECTURE [BOOT]: a kernel and that, which is quick to send and to look at. Unsigned, so that one has several signatures.
bare() {
  cat >"$work/bare.hcl" <<HCL
image {
  version      = "$1"
  architecture = "$2"
}
kernel {
  directory = "/"
  arguments = ["console=ttyS0", "quiet", "panic=-1", "no_timer_check", "cryptomgr.notests"]
}
boot {
  init = "$work/useless-$2"
  ${3:-}
}
sign { certificate = "$work/ours.crt" }
compression { level = 1 }
hardening {
  $([ "$2" = arm64 ] || printf 'waive "kernel CONFIG_AMD_IOMMU" { reason = "a kernel for guests" }')
  waive "kernel CONFIG_HW_RANDOM_TPM" { reason = "a kernel for guests" }
}
HCL
  build bare
}
signed() { "$bin/steppe-image" sign "$work/bare/steppe-$1.efi" -key "$work/$2.key" -cert "$work/$2.crt" -o "$work/$3" >"$work/out" 2>&1 || { bad "sign $3"; cat "$work/out"; exit 1; }; }
bare 4.0 amd64; signed 4.0-amd64 ours panics; signed 4.0-amd64 theirs foreign
bare 0.9 amd64; signed 0.9-amd64 ours old
# The build root has no stub for arm64: its own, said to be for that processor (PE header, "Machine").
cp /usr/lib/systemd/boot/efi/linuxx64.efi.stub "$work/stub"
printf '\x64\xaa' | dd of="$work/stub" bs=1 seek=$(($(od -An -tu4 -j60 -N4 "$work/stub") + 4)) conv=notrunc status=none
bare 4.0 arm64 "stub = \"$work/stub\""$'\n'"loader = \"$work/stub\""; signed 4.0-arm64 ours arm64
cp "$work/panics" "$work/changed"; printf 'XX' | dd of="$work/changed" bs=1 seek=$(($(stat -c %s "$work/changed") / 2)) conv=notrunc status=none
head -c 5000000 "$work/panics" >"$work/cut"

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
disk=$work/disk
cp --sparse=always "$work/one/steppe-1.0-amd64.raw" "$disk"; truncate -s 3G "$disk"
cp /usr/share/OVMF/OVMF_VARS_4M.fd "$work/vars"
# What is wrong with the disk's ESP, by somebody else's judgement.
esp_faults() { dd if="$disk" of="$work/esp" bs=1M skip=1 count=254 conv=sparse status=none; fsck.fat -n "$work/esp" | grep -E 'share clusters|FATs differ|[Bb]ad |eclaim'; }

# A power cut in the loader's rename left two names on one chain of clusters.
python3 "$(dirname "$0")/../programs/second_name.py" "$disk" 1048576 steppe-1.0.efi steppe-1.0+1-2.efi 'STEPPE~9EFI' || bad "the second name"
[[ $(esp_faults) == *"share clusters"* ]] && ok "two names for one image" || bad "two names for one image"
told=(-fw_cfg "name=opt/steppe/config,file=$work/machine.hcl")
machine "$disk" "${told[@]}"
seen "the machine is up" 1 '^steppe: ready$' || exit 1
answers "its API answers for it" '^Image *= 1\.0' info
slots_are "one good image, with one name" "steppe-1.0.efi:good"
answers "the start repaired that" 'slots: repaired what was left' logs -n 5000

refuses_with 400 "tampered with: refused" 'not what was signed' stage "$work/changed"
refuses_with 400 "truncated: refused" '.' stage "$work/cut"
refuses_with 403 "signed by another key: refused" 'does not trust' stage "$work/foreign"
refuses_with 400 "for another processor: refused" 'is for arm64' stage "$work/arm64"
refuses_with 400 "older: refused unless asked for as that" 'older' stage "$work/old"
slots_are "nothing is left of them" "steppe-1.0.efi:good"
answers "the one that they were made of is taken" '^version 4\.0 staged' stage "$work/panics"
slots_are "with three tries" "steppe-4.0+3.efi:pending steppe-1.0.efi:good"

# It panics in each of them.
answers "a reboot" 'reboots' reboot -reason "try 4.0"
seen "says why" 1 '^steppe: rebooting: asked for: try 4\.0 \('
seen "it panics three times" 3 '\] Kernel panic - not syncing'
seen "the one before starts" 2 '^steppe: ready$' || exit 1
[ "$(said '\] Kernel panic - not syncing')" = 3 ] && ok "after three, no more" || bad "it panicked $(said '\] Kernel panic - not syncing') times"
answers "that is 1.0" '^Image *= 1\.0' info
refuses_with 403 "what failed is not staged again" 'was tried here and failed' stage "$work/panics"

refuses_with 404 "one whose extension is not there: refused, with what to do" 'extension add notes\.ext.*SHA-256' stage "$work/two/steppe-2.0-amd64.efi"
refuses "an image is no extension" "is no extension's file" extension add "$work/two/steppe-2.0-amd64.efi"
# 10.0.2.2 is this host, as the guest sees it.
(cd "$work/two/steppe-2.0-amd64.extensions" && exec python3 -u -m http.server -b 127.0.0.1 0 >"$work/http" 2>&1) & server=$!
for _ in $(seq 100); do http_port=$(sed -n 's/.* port \([0-9]*\) .*/\1/p' "$work/http"); [ -n "$http_port" ] && break; sleep 0.1; done
notes_digest=$(sha256sum "$work/two/steppe-2.0-amd64.extensions/notes.ext" | cut -d' ' -f1)
refuses "from a link, with another digest: refused" 'checksum does not match' extension add -sha256 "${notes_digest//[0-4]/5}" "http://10.0.2.2:$http_port/notes.ext"
answers "the extension is added from a link" '^extension notes [0-9a-f]{12} is on this machine$' extension add -sha256 "$notes_digest" "http://10.0.2.2:$http_port/notes.ext"
kill "$server"
answers "a newer one is staged" '^version 2\.0 staged' stage "$work/two/steppe-2.0-amd64.efi"
answers "and started" 'reboots' reboot
seen "PID 1 knows that it is a trial" 1 '^steppe: this image is on trial$'
seen "the agent has it blessed" 1 '^steppe: this image is good$' || exit 1
answers "it runs" '^Image *= 2\.0' info
slots_are "and is good" "steppe-2.0.efi:good steppe-1.0.efi:good"
answers "with its extension" '^notes +[0-9a-f]{12} +mounted .*running, steppe-2\.0\.efi' extension list
refuses_with 409 "which stays while it is needed" 'notes is needed by images on this machine: running, steppe-2\.0\.efi' extension remove notes

# The same with a useless agent: after five minutes, in which the machine has nothing to do, it reboots itself.
answers "one whose agent does not come up is staged" '^version 3\.0 staged' stage "$work/three/steppe-3.0-amd64.efi"
power_off "the machine powers off" || exit 1
[ -z "$(esp_faults)" ] && ok "its ESP is whole" || { bad "its ESP is not whole"; esp_faults; }
machine "$disk" "${told[@]}"
seen "its trial is over after its time" 1 '^steppe: rebooting: the image on trial was not blessed in time'
seen "and the next one begins" 3 '^steppe: this image is on trial$'
[ "$(said '^steppe: this image is good$')" = 1 ] && ok "it was never good" || bad "it was good"

# The panics with a file that the loader does not count: nothing ends them.
mcopy -i "$work/one/steppe-1.0-amd64.raw@@1M" "$work/panics" ::/EFI/Linux/steppe-4.0.efi || bad "a disk without tries"
console=$work/uncounted
machine "$work/one/steppe-1.0-amd64.raw"
seen "without tries it panics a fourth time" 4 '\] Kernel panic - not syncing'
[ "$(said '^steppe: ready$')" = 0 ] && ok "and nothing is ready" || bad "it fell back without tries"
end_test
