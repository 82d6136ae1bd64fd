#!/usr/bin/env bash
# (long) An encrypted installation, with swtpm as the TPM: state opens after an upgrade and after a fallback, not with
# another TPM; the disk does not hold the join key in clear; the recovery key opens it, on the console and with
# cryptsetup; a wipe keeps it encrypted.
# shellcheck source=tests/integration/lib/image_guest.sh
. "$(dirname "$0")/../lib/image_guest.sh"
. "$(dirname "$0")/../lib/tpm.sh"

tools=/cache/stand-ins/tpm
libraries=$tools/usr/lib/x86_64-linux-gnu
/src/tools/stand_ins/debian.py "$tools" swtpm cryptsetup-bin || { bad "swtpm and cryptsetup"; exit 1; }
tool() { LD_LIBRARY_PATH=$libraries:$libraries/swtpm "$tools/$1" "${@:2}"; }
check() { if "${@:2}" >"$work/check" 2>&1; then ok "$1"; else bad "$1"; cat "$work/check"; fi; }
fails() { ! "$@"; }

# ---- Images: 1.0 and 2.0 work, 3.0 panics, 4.0 has no cryptsetup

"$bin/steppe-image" keygen "$work/ours" -name ours >/dev/null || bad "a key"
settings="sign {
  key         = \"$work/ours.key\"
  certificate = \"$work/ours.crt\"
}
limits { image = \"64MiB\" }"
cryptsetup=("/usr/sbin/cryptsetup=$tools/usr/sbin/cryptsetup")
for name in libcryptsetup.so.12 libdevmapper.so.1.02.1 libpopt.so.0; do
  cryptsetup+=("/usr/lib/x86_64-linux-gnu/$name=$libraries/$name")
done
printf 'int main(void) { return 1; }\n' | clang-19 -x c -static -o "$work/useless" - || bad "a useless program"
classes='"virtio", "fs", "storage", "crypto"'
describe() { version=$1 spec "$work/$1.hcl" '"loop", "squashfs", "overlay"' "$settings" "${@:2}"; }
build() {
  "$bin/steppe-image" build "$work/$1.hcl" -o "$work/images" "${@:2}" >"$work/out" 2>&1 && return
  bad "image $1"; cat "$work/out"; exit 1
}
describe 1.0 "${machine_programs[@]}" "${cryptsetup[@]}"; build 1.0 -disk 192MiB
describe 2.0 "${machine_programs[@]}" "${cryptsetup[@]}"; build 2.0
agent=$work/useless describe 3.0 "/usr/bin/steppe-node=$work/useless" "${cryptsetup[0]}"
sed -i "s|$bin/steppe-init|$work/useless|" "$work/3.0.hcl"; build 3.0
agent=$work/useless describe 4.0 "/usr/bin/steppe-node=$work/useless"; build 4.0

# ---- Machines

medium=$work/images/steppe-1.0-amd64.raw disk=$work/disk
join_key=$(openssl rand -base64 32) secret=variable-$(openssl rand -hex 16)
cat >"$work/steppe.hcl" <<HCL
version = 1
identity { hostname = "vault-1" }
join { key = "$join_key" }
agent {
  bind_addr = "0.0.0.0"
  server {
    enabled          = true
    bootstrap_expect = 1
  }
}
HCL
mcopy -i "$medium@@1M" "$work/steppe.hcl" ::/steppe.hcl || bad "the medium's configuration"
truncate -s 1400M "$disk"
mkfifo "$work/keyboard"
exec 9<>"$work/keyboard"

# start NAME TPM DISK QEMU-WORDS...: a machine with a console of its own and the TPM of that name, or "none".
start() {
  local tpm=()
  end_guest
  console=$work/console-$1
  cp /usr/share/OVMF/OVMF_VARS_4M.fd "$work/vars"
  [ "$2" = none ] || start_tpm "$work/tpm-$2"
  machine "$3" -set "chardev.console.input-path=$work/keyboard" "${tpm[@]}" "${@:4}"
}
eventually() { for _ in $(seq 240); do "$@" && return; sleep 0.5; done; return 1; }
# The variable lies in the server's state, so reading it shows that state is the same as before.
has_secret() { [ "$(steppe var get -item value proof)" = "$secret" ]; }
esp_file() { mtype -i "$disk@@1M" "::/$1"; }
# partition NUMBER FILE: copies it out of the disk.
partition() {
  local start size
  read -r start size < <(sfdisk -J "$disk" | jq -r ".partitiontable.partitions[$1 - 1] | \"\(.start) \(.size)\"")
  dd if="$disk" of="$2" bs=1M skip=$((start / 2048)) count=$((size / 2048)) conv=sparse status=none
}
opens() { printf %s "$2" | tool usr/sbin/cryptsetup open --disable-locks --test-passphrase --key-file=- "$1"; }
second=(-drive "if=none,id=second,format=raw,file=$disk" -device "virtio-blk-pci,drive=second")

start installer a "$medium" "${second[@]}"
seen "with a TPM it is up" 1 '^steppe: ready$' || exit 1
answers "and installs encrypted" 'with its configuration, encrypted' install -encrypt /dev/vdb || exit 1
recovery_key=$(sed -n 's/^Recovery key: //p' "$work/out")
check "the recovery key is printed" grep -Eqx '([0-9]{6}-){7}[0-9]{6}' <<<"$recovery_key"
answers "the log has the installation" 'the machine is changed.*install /dev/vdb -encrypt' logs -n 5000
check "but not the key" fails grep -qF "$recovery_key" "$work/out" "$console"
power_off "it powers off" || exit 1

start installed a "$disk"
seen "the installed machine is up" 1 '^steppe: ready$' || exit 1
seen "state is encrypted" 1 '^steppe: storage: /state is on /dev/vda2 \(checked, encrypted\)'
seen "data is encrypted" 1 '^steppe: storage: /data is on /dev/vda3 \(created, encrypted\)'
answers "it has the medium's configuration" 'vault-1' info
check "a secret is stored" eventually steppe var put proof "value=$secret"

refuses_with 403 "an image that could not unlock it is refused" 'version 4\.0 cannot unlock' \
  stage "$work/images/steppe-4.0-amd64.efi"
answers "an upgrade is staged" '^version 2\.0 staged' stage "$work/images/steppe-2.0-amd64.efi"
answers "and started" 'reboots' reboot
seen "it is good" 1 '^steppe: this image is good$' || exit 1
answers "and runs" '^Image *= 2\.0' info
check "state opens after the upgrade" eventually has_secret

answers "an image that panics is staged" '^version 3\.0 staged' stage "$work/images/steppe-3.0-amd64.efi"
answers "and started" 'reboots' reboot
seen "it panics three times" 3 '\] Kernel panic - not syncing'
seen "the machine falls back" 3 '^steppe: ready$' || exit 1
answers "to 2.0" '^Image *= 2\.0' info
check "state opens after the fallback" eventually has_secret
power_off "it powers off" || exit 1

# ---- The disk in somebody else's hands

check "the search finds the join key on the medium" grep -qaF "$join_key" "$medium"
check "the disk has neither join key, host name, secret nor recovery key in clear" \
  fails grep -qaF -e "$join_key" -e vault-1 -e "$secret" -e "$recovery_key" "$disk"
check "its ESP has no steppe.hcl" fails esp_file steppe.hcl
wrong_key=$(tr 0-9 1-90 <<<"$recovery_key")
for number in 2 3; do
  partition "$number" "$work/before-$number"
  check "cryptsetup opens partition $number with the recovery key" opens "$work/before-$number" "$recovery_key"
  check "and not with another" fails opens "$work/before-$number" "$wrong_key"
done
sealed=$(esp_file disk-key.sealed)

start moved b "$disk"
seen "with another TPM the console says why it is locked" 1 'the disk is locked: the key was sealed by another TPM'
seen "and asks for the recovery key" 1 'type the recovery key' || exit 1
printf '%s\n' "$wrong_key" >&9
seen "a wrong one is refused" 1 'that is not the recovery key of /dev/vda2'
for number in 2 3; do
  partition "$number" "$work/after"
  check "partition $number is unchanged" cmp "$work/before-$number" "$work/after"
done
check "and so is the sealed key" test "$(esp_file disk-key.sealed)" = "$sealed"

printf '%s\n' "${recovery_key//-/ }" >&9
seen "the recovery key is taken" 1 "the recovery key fits and is now sealed in this machine's TPM"
seen "the machine is up" 1 '^steppe: ready$' || exit 1
check "nothing was lost" eventually has_secret
check "the console did not show the key" fails grep -qaF -e "${recovery_key//-/ }" -e "$wrong_key" "$console"

answers "a wipe is asked for" 'makes /dev/vda3 and /dev/vda2 new' wipe -yes
answers "and taken back" 'stay as they are$' wipe -cancel
answers "and asked for again" 'makes /dev/vda3 and /dev/vda2 new' wipe -yes
answers "it takes a reboot" 'reboots' reboot
seen "the new TPM opens the disk, and state is new and encrypted" 1 '/state is on /dev/vda2 \(created, encrypted\)'
seen "and so is data" 1 '/data is on /dev/vda3 \(created, encrypted\)'
seen "the configuration went with state" 1 'maintenance mode: no configuration names this machine'
end_guest
partition 2 "$work/after"
check "the recovery key still fits" opens "$work/after" "$recovery_key"

# ---- Without a TPM

start without-tpm none "$disk"
seen "without a TPM the disk stays locked" 1 'the disk is locked: this machine has no TPM 2\.0' || exit 1
seen "left alone, the machine reboots" 1 '^steppe: rebooting: .*the disk is locked'
check "and never ran as a new one" test "$(said '^steppe: ready$|maintenance')" = 0

end_guest
truncate -s 0 "$disk"; truncate -s 1400M "$disk"
start refusing none "$medium" "${second[@]}"
seen "a machine without a TPM is up" 1 '^steppe: ready$' || exit 1
refuses "it does not install encrypted" 'was not changed: this machine has no TPM 2\.0' install -encrypt /dev/vdb
check "and the disk is still blank" cmp -n 16M "$disk" /dev/zero
end_test
