#!/usr/bin/env bash
# Extensions by the builder: two builds are equal, the hash tree is the one that sha256sum finds, the image names what was built, and
# nothing that was changed afterwards is taken.
. "$(dirname "$0")/../lib/agent.sh"
. /src/tests/vm/image_cache.sh
image() { "$bin/steppe-image" "$@"; }
build_online() { with_package_store "$bin/steppe-image" build "$@"; }
made=steppe-0.0.7-amd64.extensions

# spec FILE EXTENSIONS: an image of next to nothing, signed.
spec() {
  cat >"$1" <<HCL
image {
  version = "0.0.7"
  date    = "2026-01-02T03:04:05Z"
}
kernel {
  directory = "/"
  classes   = ["virtio"]
  initrd    = ["loop", "squashfs"]
}
boot { init = "$bin/steppe-init" }
root {
  file "/etc/one" { content = "1" }
}
sign {
  key         = "$work/ours.key"
  certificate = "$work/ours.crt"
  also_trusted = ["$work/theirs.crt"]
}
compression {
  level = 1
  block = "128KiB"
}
hardening {
  waive "kernel CONFIG_AMD_IOMMU" { reason = "the build root's kernel is one for guests" }
  waive "kernel CONFIG_HW_RANDOM_TPM" { reason = "as above" }
}
$2
HCL
}
made_here='
extension "tools" {
  version = "7-1"
  file "/usr/share/tools/a" { content = "aaaa" }
  file "/usr/share/tools/b" { source = "big" }
  link "/usr/share/tools/c" { target = "a" }
}
extension "drivers" {
  modules = ["dm_verity", "wireguard"]
}'
head -c 700000 /dev/zero | openssl enc -aes-128-ctr -K 00 -iv 00 2>/dev/null >"$work/big"
for name in ours theirs; do expect "a key" image keygen "$work/$name" -name "$name"; done
spec "$work/a.hcl" "$made_here"
expect "the extensions alone" image build "$work/a.hcl" -only-extensions -o "$work/alone"
expect "with the image" sh -c "cd / && umask 077 && TZ=Asia/Tokyo '$bin/steppe-image' build '$work/a.hcl' -o '$work/both' -json >'$work/json'"
for name in tools drivers; do expect "the same $name" cmp "$work/alone/$made/$name.ext" "$work/both/$made/$name.ext"; done
sed 's/0[.]0[.]7/0.0.8/; s/2026-01-02/2026-03-04/' "$work/a.hcl" >"$work/later.hcl"
expect "those of a later version" image build "$work/later.hcl" -only-extensions -o "$work/later"
expect "keep their digests" diff -r "$work/alone/$made" "$work/later/${made/0.0.7/0.0.8}"
tools=$work/both/$made/tools.ext
expect "verify" image verify "$tools" -cert "$work/ours.crt" -digest "$(sha256sum "$tools" | cut -d' ' -f1)"
expect "and the one with modules" image verify "$work/both/$made/drivers.ext" -cert "$work/ours.crt"
refused "another key" 'FAILED  signature: .*theirs|FAILED  signature: .*not trust' image verify "$tools" -cert "$work/theirs.crt"
expect "inspect" sh -c "'$bin/steppe-image' inspect '$work/both/$made/drivers.ext' >'$work/inspect'"
for want in '^holds +modules' "^kernel +$(ls /lib/modules | tail -n 1 | sed "s/+/[+]/g")" '/dm-bufio.ko' '/modules.index' '^signed +yes'; do
  grep -Eq "$want" "$work/inspect" && ok "inspect shows $want" || { bad "inspect shows $want"; cat "$work/inspect"; }
done
expect "inspect as JSON" sh -c "'$bin/steppe-image' inspect -json '$tools' | jq -e '.version == \"7-1\" and .holds == \"files\" and .signed and (.files | length > 3)'"
for name in tools drivers; do
  digest=$(sha256sum "$work/both/$made/$name.ext" | cut -d' ' -f1)
  expect "the image names $name" sh -c "'$bin/steppe-image' inspect '$work/both/steppe-0.0.7-amd64.efi' | grep -q '^extension  *$name $digest'"
  expect "and the build says it" jq -e ".extensions[] | select(.name == \"$name\") | .sha256 == \"$digest\"" "$work/json"
done
expect "and those that may sign extensions, too" sh -c "'$bin/steppe-image' inspect '$work/both/steppe-0.0.7-amd64.efi' | grep -q '/usr/share/steppe/extension-keys/0.crt'"
expect "the image holds the keys" sh -c "'$bin/steppe-image' inspect '$work/both/steppe-0.0.7-amd64.efi' | grep -q '/usr/share/steppe/keys/image.crt'"

expect "a disk" image build "$work/a.hcl" -disk 128MiB -o "$work/both"
grep -q 'WARNING: the disk has 126 MiB for images, 512 MiB are needed .*: -disk 514MiB is' "$work/out" && ok "without room for the next image, which is said" || { bad "without room for the next image"; cat "$work/out"; }
expect "a bigger one" image build "$work/a.hcl" -disk 514MiB -o "$work/bigger"
grep -q WARNING "$work/out" && { bad "nothing is said of that"; cat "$work/out"; } || ok "nothing is said of that"
expect "where a node looks" sh -c "mcopy -n -i '$work/both/steppe-0.0.7-amd64.raw@@1M' '::/EFI/steppe/extensions/$(sha256sum "$tools" | cut -d' ' -f1).ext' '$work/from-disk' && cmp '$work/from-disk' '$tools'"

# --- The root of the hash tree, by sha256sum alone: blocks of 4,096 bytes, the salt before each.
bytes() { printf '%s' "$1" | tr a-f A-F | basenc --base16 -d; }
root_of() {
  local file=$1 salt=$2 level=$work/level i blocks
  cp "$file" "$level"
  while :; do
    blocks=$(($(stat -c %s "$level") / 4096))
    : >"$level.next"
    for ((i = 0; i < blocks; i++)); do
      { bytes "$salt"; dd if="$level" bs=4096 skip="$i" count=1 status=none; } | sha256sum | cut -d' ' -f1 >"$level.digest"
      bytes "$(cat "$level.digest")" >>"$level.next"
    done
    [ "$blocks" -gt 1 ] || break
    truncate -s $((($(stat -c %s "$level.next") + 4095) / 4096 * 4096)) "$level.next"
    mv "$level.next" "$level"
  done
  cat "$level.digest"
}
"$bin/steppe-image" inspect -json "$tools" >"$work/tools.json"
data=$(jq -r .data_bytes "$work/tools.json")
tail -c +16385 "$tools" | head -c "$data" >"$work/tools.sqfs"
[ $((data / 4096)) -gt 128 ] && ok "its tree has two levels" || bad "its tree has two levels: $data bytes"
[ "$(root_of "$work/tools.sqfs" "$(jq -r .salt "$work/tools.json")")" = "$(jq -r .root "$work/tools.json")" ] && ok "the root that sha256sum finds" || bad "the root that sha256sum finds"
expect "and what unsquashfs reads" sh -c "cd '$work' && unsquashfs -q -n -d tree tools.sqfs && cmp tree/usr/share/tools/b big && [ \"\$(readlink tree/usr/share/tools/c)\" = a ]"

# --- Nothing that was changed is taken, wherever.
size=$(stat -c %s "$tools")
for at in 30 400 900 16000 $((16384 + 96)) $((16384 + data / 2)) $((16384 + data - 1)) $((16384 + data + 40)) $((size - 1)); do
  cp "$tools" "$work/changed.ext"
  printf "\\x$(printf %02x $((0x$(tail -c +$((at + 1)) "$tools" | head -c 1 | basenc --base16) ^ 1)))" | dd of="$work/changed.ext" bs=1 seek="$at" conv=notrunc status=none
  refused "a bit changed at $at" 'FAILED  (signature|hash tree)|header|its file system' image verify "$work/changed.ext" -cert "$work/ours.crt"
done
head -c $((size - 4096)) "$tools" >"$work/cut.ext"
refused "cut" 'its header tells of' image verify "$work/cut.ext" -cert "$work/ours.crt"
cat "$tools" "$tools" >"$work/twice.ext"
refused "twice" 'its header tells of' image verify "$work/twice.ext" -cert "$work/ours.crt"

# --- Made elsewhere.
spec "$work/b.hcl" "extension \"tools\" { path = \"$tools\" }"
expect "named by its file" sh -c "'$bin/steppe-image' build '$work/b.hcl' -o '$work/b' -json | jq -e '.extensions[0].sha256 == \"$(sha256sum "$tools" | cut -d' ' -f1)\"'"
[ ! -e "$work/b/$made" ] && ok "which is not made again" || bad "which is not made again"
spec "$work/c.hcl" "extension \"tools\" { path = \"$work/changed.ext\" }"
refused "a changed one" 'hash tree|header' image build "$work/c.hcl" -only-extensions -o "$work/c"
spec "$work/c.hcl" "extension \"tooling\" { path = \"$tools\" }"
refused "under another name" 'calls itself "tools"' image build "$work/c.hcl" -only-extensions -o "$work/c"

# --- Nor what a machine of this image would refuse.
expect "a key of nobody here" image keygen "$work/strangers" -name strangers
spec "$work/c.hcl" 'extension "foreign" {
  file "/a" { content = "a" }
}'
for name in strangers theirs; do
  sed "s/ours[.]/$name./" "$work/c.hcl" >"$work/$name.hcl"
  expect "one that $name sign" image build "$work/$name.hcl" -only-extensions -o "$work/$name"
done
spec "$work/c.hcl" "extension \"foreign\" { path = \"$work/strangers/$made/foreign.ext\" }"
refused "by a key that the image does not trust" 'foreign.ext: signature: .*strangers' image build "$work/c.hcl" -only-extensions -o "$work/c"
spec "$work/c.hcl" "extension \"foreign\" { path = \"$work/theirs/$made/foreign.ext\" }"
expect "by one that it trusts, too" image build "$work/c.hcl" -only-extensions -o "$work/c"
release=$(ls /lib/modules | tail -n 1) other=6.0.0-other-amd64
mkdir -p "$work/kernel/boot" "$work/kernel/lib/modules"
cp "/boot/vmlinuz-$release" "$work/kernel/boot/vmlinuz-$other"
cp "/boot/config-$release" "$work/kernel/boot/config-$other"
cp -r "/lib/modules/$release" "$work/kernel/lib/modules/$other"
spec "$work/c.hcl" "extension \"drivers\" { path = \"$work/both/$made/drivers.ext\" }"
sed -i "s|directory = \"/\"|directory = \"$work/kernel\"|" "$work/c.hcl"
refused "modules for another kernel" "drivers.ext: its modules are for kernel .*, this image has $other" image build "$work/c.hcl" -only-extensions -o "$work/c"

spec "$work/c.hcl" 'extension "none" { modules = ["no_such_module"] }'
refused "a module that there is not" 'extension "none": .*no module "no_such_module"' image build "$work/c.hcl" -only-extensions -o "$work/c"

# --- Firmware of a package of Debian's, as docs/images.md shows it. Its lock stands here; the package comes from the archive once, later builds find it in the store.
firmware=90c04a9fc6443f834290b8c3e51d12a95ece465e83aabe4cd32343be7aee768f
spec "$work/firmware.hcl" '
archive { components = ["non-free-firmware"] }
extension "e100" {
  package "firmware-intel-misc" { files = ["/usr/lib/firmware/e100/*"] }
}'
printf 'steppe-lock 1\nasked extension firmware-intel-misc\npackage extension firmware-intel-misc 20250410-2 all %s\n' "$firmware" >"$work/firmware.lock"
store=${XDG_CACHE_HOME:-$HOME/.cache}/steppe-image/debs
if ! build_online "$work/firmware.hcl" -only-extensions -unpinned -o "$work/firmware" >"$work/out" 2>&1 && [ ! -e "$store/$firmware.deb" ] && grep -q 'package lists (network' "$work/out"; then
  tail -n 3 "$work/out"
  skip_test "the package firmware-intel-misc is neither in $store nor can it be had from the archive"
fi
[ -e "$work/firmware/$made/e100.ext" ] && ok "a package's firmware" || { bad "a package's firmware"; cat "$work/out"; }
resolved=$work/firmware/${made%.extensions}.lock
[ ! -e "$resolved" ] || cp "$resolved" "$work/firmware.lock"  # the archive has a newer one by now
package=$store/$(sed -n 's/^package .* //p' "$work/firmware.lock").deb
expect "another build takes no network" unshare -n "$bin/steppe-image" build "$work/firmware.hcl" -only-extensions -o "$work/again"
expect "and is the same" cmp "$work/firmware/$made/e100.ext" "$work/again/$made/e100.ext"
expect "it is for any machine, and holds firmware alone" sh -c "'$bin/steppe-image' inspect -json '$work/firmware/$made/e100.ext' | jq -e '.holds == \"firmware\" and .kernel == \"\" and .signed'"
expect "its files are the package's" sh -c "cd '$work' && dpkg-deb -x '$package' package && tail -c +16385 firmware/$made/e100.ext >e100.sqfs && unsquashfs -q -n -d e100 e100.sqfs && [ -s e100/usr/lib/firmware/e100/d101m_ucode.bin ] && diff -r package/usr/lib/firmware/e100 e100/usr/lib/firmware/e100 && [ \"\$(find e100 -type f | wc -l)\" = \"\$(find package/usr/lib/firmware/e100 -type f | wc -l)\" ]"

# --- Nobody signs other packages than the locked ones without saying so. An archive that cannot be reached says nothing about them.
sed "s/$(sed -n 's/^package .* //p' "$work/firmware.lock")/$(printf 0%.0s $(seq 64))/; s/ firmware-intel-misc 2[^ ]* / firmware-intel-misc 20000101-1 /" "$work/firmware.lock" >"$work/old.lock"
cp "$work/firmware.hcl" "$work/old.hcl"
refused "without the archive" 'package lists [(]network' with_package_store unshare -n "$bin/steppe-image" build "$work/old.hcl" -only-extensions -unpinned -o "$work/old"
if ! build_online "$work/old.hcl" -o "$work/old" >"$work/out" 2>&1 && grep -q 'package lists (network' "$work/out"; then
  printf 'SKIPPED image_extension: the archive cannot be reached\n'
else
  refused "a version that the archive has no more" 'has no more firmware-intel-misc 20000101-1: .*-unpinned' build_online "$work/old.hcl" -o "$work/old"
  [ -z "$(ls -A "$work/old" 2>/dev/null)" ] && ok "nothing is made" || bad "made: $(ls -A "$work/old")"
  expect "unless one says so" with_package_store sh -c "'$bin/steppe-image' build '$work/old.hcl' -unpinned -json -o '$work/old' | jq -e '.pinned == false'"
  expect "and the lock of it is there" grep -q '^package extension firmware-intel-misc ' "$work/old/steppe-0.0.7-amd64.lock"
fi

# --- A terminal shows how far it is, a file does not.
script -qec "'$bin/steppe-image' build '$work/a.hcl' -only-extensions -o '$work/shown'" /dev/null >"$work/out" 2>&1 </dev/null
grep -q 'extension tools *\[#########################\] 100 %' "$work/out" && ok "a bar on a terminal" || { bad "a bar on a terminal"; od -c "$work/out" | head -n 20; }
expect "the same build without" image build "$work/a.hcl" -only-extensions -o "$work/shown"
grep -q '%' "$work/out" && bad "has none" || ok "has none"
end_test
