# Starts a site with an arm64 board, m1: QEMU's `virt` with Debian's U-Boot. $medium is pi.raw for a Raspberry Pi's card,
# whose script U-Boot runs, or raw for the generic disk, which it starts through its UEFI.
#
# The images are 0.1.0, a good 0.1.1, and a 0.1.2 whose first process ends at once, so that its kernel panics.
# shellcheck disable=SC2154 # the libraries and the script set the variables
. /src/tests/integration/lib/site_images.sh
# shellcheck disable=SC2034 # lib/site_images.sh reads it. U-Boot forgets the keys of Secure Boot at each start.
enroll_keys=off
[ $$ = 1 ] || /src/tests/integration/online /src/tools/sdk/arm64 build >/dev/null || exit 1
arm64=$(/src/tools/sdk/arm64 path)
if [ $$ != 1 ]; then
  mkdir -p /tmp/broken
  ln -sf /src/build/arm64/bin/steppe{,-node,-executor} /tmp/broken
  echo 'int main(void) { return 1; }' |
    clang-19 --target=aarch64-linux-gnu --sysroot="$arm64" -fuse-ld=lld -static -s -o /tmp/broken/steppe-init -x c - || exit 1
fi
programs=/src/build/arm64/bin site_image first -var version=0.1.0 -var arch=arm64 -disk 1GiB -raspberry-pi
programs=/src/build/arm64/bin site_image good -var version=0.1.1 -var arch=arm64
programs=/tmp/broken site_image bad -var version=0.1.2 -var arch=arm64
. /src/tests/integration/lib/site_machines.sh
firmware['m1']=uboot
# shellcheck disable=SC2034 # `reaches` reads it
needs=m1

virt=("$arm64/usr/bin/qemu-system-aarch64" -machine "virt,acpi=off,dtb-randomness=off" -accel tcg -cpu cortex-a72
  -bios "$arm64/usr/lib/u-boot/qemu_arm64/u-boot.bin")
uboot_board() { printf '%s\n' "${virt[@]}" -dtb "$work/board.dtb"; }

# The board's U-Boot waits for no key. The labels are those of a Raspberry Pi's buses: i2c1 leads to the processor's
# counters, and spi to a controller that is not there, at which the kernel dies.
must "${virt[@]}" -smp 1 -m 1024 -nodefaults -display none -machine dumpdtb=virt.dtb
"$arm64/usr/bin/dtc" -q -I dtb -O dts virt.dtb | cat - <(cat <<'DTS'
/ {
  config { bootdelay = <0xfffffffe>; };
  pmu { status = "disabled"; };
  spi@9100000 {
    compatible = "arm,pl022", "arm,primecell";
    reg = <0 0x9100000 0 0x1000>;
    clocks = <&{/apb-pclk}>;
    clock-names = "apb_pclk";
    status = "disabled";
  };
  __symbols__ { i2c1 = "/pmu"; spi = "/spi@9100000"; spi0_gpio7 = "/apb-pclk"; };
};
DTS
) >board.dts
must "$arm64/usr/bin/dtc" -q -p 4096 -o board.dtb board.dts

times_shown() { console m1 | grep -Eac -- "$1"; }
# shows_again NAME PATTERN COUNT: the console comes to have the pattern more often than that.
shows_again() { reaches "$1" '^yes$' eval "[ \$(times_shown '$2') -gt $3 ] && echo yes"; }
image_of_board() { steppe rollout machines | awk '$2 == "m1" {print $3, $4, $6}'; }
cycle_power() { cut_power m1; start_machine m1; }
panics='Kernel panic'

# write_profile BOOT-BLOCK-CONTENT
write_profile() { printf 'profile "board" {\n  rollout {\n    soak = "1s"\n    trial = "5m"\n  }\n}\nboot {\n%s\n}\n' "$1" >board.hcl; }
inside() { steppe machine debug -node m1 sh -c "$1" </dev/null; }

start_board() {
  form_cluster s1
  add_machine m1
  must dd if="$site_images/first/steppe-0.1.0-arm64.$medium" of=m1/disk bs=1M conv=sparse,notrunc
  printf 'version = 1\nidentity { hostname = "m1" }\njoin { token = "%s" }\n' "$(join_token client)" >m1/steppe.hcl
  must mcopy -i m1/disk@@1M m1/steppe.hcl ::
  start_machine m1

  # shellcheck disable=SC2016 # It is what a GPS receiver sends.
  until console m1 | grep -aq 'steppe: Steppe ' || is_off m1 || [ $SECONDS -gt 900 ]; do
    printf '$GPGGA,123519,4807.038,N,01131.000,E,1,08,0.9,545.4,M,46.9,M,,*47\r\n' >m1/keys
    sleep 0.5
  done
  reaches "the board starts while its serial port receives text" '^ready 0.1.0 no$' image_of_board
}

rolls_out_good_image() {
  must steppe image publish "$site_images/good/steppe-0.1.1-arm64.efi"
  must steppe rollout start -detach -soak 1s 0.1.1
  reaches "the good image is on trial" 'version 0.1.1 runs from .*on trial' console m1
  cycle_power
  reaches "after a power cut in its trial, the rollout ends" '^Status += (complete|paused|failed|aborted)' steppe rollout status
  grep -Eq '^Status += complete' "$work/out" || give_up "the rollout of the good image is complete"
  reaches "the board runs the good image" '^ready 0.1.1 no$' image_of_board
}

falls_back_from_bad_image() {
  local before
  before=$(times_shown "$panics")
  must steppe image publish "$site_images/bad/steppe-0.1.2-arm64.efi"
  must steppe rollout start -detach -soak 1s 0.1.2
  shows_again "the bad image's kernel panics" "$panics" "$before"
  cycle_power
  reaches "after a power cut in its trial, the machine counts as reverted" ' m1 .* reverted' steppe rollout status
  reaches "the board runs the good image again" '^ready 0.1.1 no$' image_of_board
  expect_text "the bad image had three tries" "^$((before + 3))\$" times_shown "$panics"
  expect_text "and is refused" '^0.1.2:bad$' eval "steppe machine slots -node m1 -json | jq -r '.Slots[] | .Version + \":\" + .State'"
  steppe rollout abort >/dev/null 2>&1
}
