#!/usr/bin/env bash
# (long) The first section of docs/machines.md, its commands in its order as they stand there but for devices and addresses: the product on a stick, from
# there on the machine's own disk, and the next image beside it, which is found good.
. "$(dirname "$0")/../lib/image_guest.sh"
[ "$(id -u)" = 0 ] || skip_test "loop devices need root"

# A checkout of its own, with the spec and the programs.
mkdir -p "$work/here/image" "$work/here/build/release"
cp /src/image/steppe.{hcl,lock} "$work/here/image/"; ln -s "$bin" "$work/here/build/release/bin"
cd "$work/here" || exit 1
PATH=$bin:$PATH
section=$work/section
sed -n '/^## Your first machine/,/^## Virtual/p' /src/docs/machines.md >"$section"
sed -n '/^    version = 1$/,/^$/s/^    //p' "$section" >steppe.hcl
truncate -s 4G "$work/stick"; truncate -s 4G "$work/disk"
stick=$(losetup -f --show "$work/stick") || skip_test "no loop device can be had here"
on_exit 'end_guest; losetup -d "$stick" 2>/dev/null; rm -rf "$work"'
cp /usr/share/OVMF/OVMF_VARS_4M.fd "$work/vars"

# follows [PATTERN]: the next command of the manual ends well and says that.
exec 8< <(grep -E '^    (steppe|steppe-image|mcopy|export) ' "$section" | sed 's/ *#.*//; s/^ *//')
follows() {
  local line code=0
  read -r -u 8 line || { bad "manual: a command more, for \"$*\""; exit 1; }
  line=${line//ADDRESS:4646/127.0.0.1:$api_port} line=${line//\/dev\/DISK//dev/vdb} line=${line//\/dev\/sdX/$stick -yes 4294967296}
  case $line in
    export*) eval "$line"; return ;;
  esac
  bash -c "$line" >"$work/out" 2>&1 </dev/null || code=$?
  if [ $code = 0 ] && { [ $# = 0 ] || grep -Eq -- "$1" "$work/out"; }; then ok "manual: $line"; else bad "manual: $line (exit code $code, expected \"$*\")"; tail -n 40 "$work/out"; exit 1; fi
}

follows '^Configuration is valid!$'
follows '^/.*image\.key +keep it secret$'
follows 'MiB, signed, kernel'
follows
follows 'bytes written and read back$'
losetup -d "$stick"

console=$work/from-stick
machine "$work/stick" -drive "if=none,id=own,format=raw,file=$work/disk" -device virtio-blk-pci,drive=own
seen "the machine starts from the stick" 1 '^steppe: ready$' || exit 1
seen "and shows its address" 1 '^steppe: machine: eth0 10\.0\.2\.15/24'
follows # export
follows '^vdb '
follows '^steppe-0\.1\.0\.efi is installed on /dev/vdb with its configuration'
follows reboots
seen "it goes down" 1 '^steppe: rebooting'

console=$work/from-disk
machine "$work/disk"
seen "without the stick it starts from its disk" 1 '^steppe: ready$' || exit 1
seen "where its state is" 1 '^steppe: storage: /state is on /dev/vda2'
follows 'MiB, signed, kernel'
follows '^version 0\.1\.1 staged'
follows reboots
seen "the next image is found good" 1 '^steppe: this image is good$' || exit 1
answers "and runs" '^Image *= 0\.1\.1' info
read -r -u 8 line && bad "manual: nothing is known of \"$line\"" || ok "that is all of it"
end_test
