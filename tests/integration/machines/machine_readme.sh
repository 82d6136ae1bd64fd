#!/usr/bin/env bash
# (long) Follows "Install by commands" in docs/machines.md: a machine joins from a stick, is installed, and is upgraded.
export XDG_CACHE_HOME=${XDG_CACHE_HOME:-$HOME/.cache} # The builder keeps packages there, and the site changes HOME.
. /src/tests/integration/lib/site_images.sh
site_image first -var version=0.1.0 -disk 1GiB # This downloads the packages, which the site cannot.
. /src/tests/integration/lib/site_machines.sh
# shellcheck disable=SC2034 # lib/site.sh reads it
server_settings='heartbeat_grace = "30s"'
form_cluster s1
add_machine m1

# The manual's commands run in a checkout of their own, whose spec builds in less time.
mkdir -p image build/release
site_spec | sed '/^sign {/,/^}/d; s/default *= "full"/default = "minimal"/' >image/steppe.hcl
cp /src/image/steppe.lock image
ln -s "$bin" build/release/bin
PATH=$bin:$PATH

sed -n '/^## Install by commands/,/^## /p' /src/docs/machines.md >section
sed -n '/^    version = 1$/,/^$/s/^    //p' section | sed "s/TOKEN/$(join_token client)/" >steppe.hcl
mapfile -t commands < <(grep -E '^    (steppe|steppe-image|mcopy) ' section | sed 's/ *#.*//; s/^ *//')
first_version=$(sed -n 's/^ *steppe-image write .*steppe-\(.*\)-amd64.raw.*/\1/p' section)
next_version=$(sed -n 's/^ *steppe-image build .*-var version=\([0-9.]*\).*/\1/p' section)

# The loop device is detached when this descriptor is closed.
truncate -s 4G m1/stick
stick=$(losetup -f --show m1/stick)
exec 8<"$stick"
losetup -d "$stick"

# follows [PATTERN]: the manual's next command succeeds, and prints that.
follows() {
  local line=${commands[0]//\/dev\/DISK//dev/vda}
  commands=("${commands[@]:1}")
  must bash -c "${line//\/dev\/sdX/$stick -yes 4294967296}" </dev/null
  [ $# = 0 ] || expect_text "manual: $line" "$1" cat must.out
}

follows '^Configuration is valid!$'
follows 'image\.key +keep it secret$'
follows 'MiB, signed, kernel'
follows
follows 'bytes written and read back$'
exec 8<&-

start_machine m1 -no-reboot -drive "if=none,id=stick,format=raw,file=m1/stick" -device qemu-xhci \
  -device usb-storage,drive=stick,removable=on,bootindex=0
joins rig-7
follows '^vda '
follows "^steppe-$first_version\.efi is installed on /dev/vda with its configuration"
follows reboots
await is_off m1

: >m1/console
start_machine m1
reaches "without the stick, its state is on its disk" '/state is on /dev/vda2' console m1
reaches "and it is a member again" "^Image *= $first_version" steppe machine info -node rig-7
follows 'MiB, signed, kernel'
follows "^version $next_version staged"
follows reboots
reaches "the next image is found good" '^steppe: this image is good$' console m1
reaches "and runs" "^Image *= $next_version" steppe machine info -node rig-7
expect "the manual has no further command" test ${#commands[@]} = 0
end_test
