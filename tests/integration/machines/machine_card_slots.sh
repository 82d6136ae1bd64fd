#!/usr/bin/env bash
# (long) A Raspberry Pi's slots on real FAT, in an amd64 guest: stage, reboot with "0 tryboot", a failed try, a good one.
. "$(dirname "$0")/../lib/image_guest.sh"

clang-19 -static -O1 -o "$work/agent" "$(dirname "$0")/../programs/stand_in_agent.c" || { bad "the stand-in is compiled"; exit 1; }
"$bin/steppe-image" keygen "$work/key" >/dev/null
for one in 1.0 2.0; do
  version=$one agent=$work/agent spec "$work/$one.hcl" '"loop", "squashfs"' '' "${machine_programs[@]}"
  "$bin/steppe-image" build "$work/$one.hcl" -sign "$work/key" -netboot -o "$work/$one" >"$work/out" 2>&1 || { bad "the image $one is built"; cat "$work/out"; exit 1; }
done

card=$work/card
id=0b0e5c1d-0000-4000-8000-000000000001
at() { echo "$card@@$((1 + 128 * ($1 - 1)))M"; }
truncate -s 2G "$card"
printf 'label: gpt\nstart=2048, size=128MiB, uuid=%s\nsize=128MiB\nsize=128MiB\n' "$id" | sfdisk --quiet --no-reread --no-tell-kernel "$card"
for partition in 1 2 3; do mformat -i "$(at $partition)" -F -T 262144 -h 64 -s 32 ::; done
printf '[all]\ntryboot_a_b=1\nboot_partition=2\n[tryboot]\nboot_partition=3\n%512s' '' | head -c 512 | mcopy -i "$(at 1)" - ::/autoboot.txt
printf 'version = 1\nagent {\n  bind_addr = "0.0.0.0"\n  server {\n    enabled = true\n    bootstrap_expect = 1\n  }\n}\n' | mcopy -i "$(at 1)" - ::/steppe.hcl
mcopy -i "$(at 1)" "$work"/2.0/*.efi ::/new.efi
for file in efi:steppe.efi vmlinuz:kernel.img initrd:initrd.img; do mcopy -i "$(at 2)" "$work"/1.0/*."${file%:*}" "::/${file#*:}"; done
for file in config.txt start4.elf; do echo "$file" | mcopy -i "$(at 2)" - "::/$file"; done
echo 'steppe_arguments=console=ttyS0 quiet panic=-1 no_timer_check cryptomgr.notests' | mcopy -i "$(at 2)" - ::/args.txt

# start PARTITION [ARGUMENT]: what U-Boot does once it has chosen.
start() {
  end_guest
  mcopy -o -i "$(at "$1")" ::/kernel.img ::/initrd.img ::/args.txt "$work"
  guest "$console" -kernel "$work/kernel.img" -initrd "$work/initrd.img" -append "$(cut -d= -f2- "$work/args.txt") steppe.boot_partition=$id steppe.boot_side=$1 ${2:-}" \
    -drive "if=virtio,format=raw,cache=unsafe,file=$card" -netdev "user,id=net,restrict=on,hostfwd=tcp:127.0.0.1:$api_port-:4646" -device virtio-net-pci,netdev=net,romfile=
}
shows() { until_line "$1" "$console" "$2" || exit 1; }
is_ready() { shows "it has an address" '10\.0\.2\.15'; shows "it is ready" '^steppe: ready'; }
asks_for_a_try() {
  shows "$1" "Restarting system with command '0 tryboot'"
  end_guest
  mdel -i "$(at 3)" ::/TRY && ok "the idle side has the request" || bad "the idle side has the request"
}
ask() { (exec 3<>"/dev/tcp/127.0.0.1/$api_port" && echo "$*" >&3 && timeout 420 cat <&3) 2>&1; }
# replies NAME PATTERN WORDS...
replies() { ask "${@:3}" >"$work/out"; grep -Eq -- "$2" "$work/out" && ok "$1" || { bad "$1"; cat "$work/out"; tail -n 20 "$console"; exit 1; }; }

start 2
is_ready
replies "a note is written to the state" '^one $' note one
replies "an image is staged" '"version 2.0 staged","Reboot":"tryboot"' slots stage /efi/new.efi
ask reboot
asks_for_a_try "the reboot asks for tryboot"
start 2
asks_for_a_try "after a try that never came up, the old image asks for the next"
start 3 steppe.boot_counted=once
shows "the unpacked image runs" 'version 2.0 runs from partition 3, on trial'
is_ready
replies "the state was kept" '^one two $' note two
replies "one try is left" '"Version":"2.0","State":"trial","Running":true,"Next":false,"TriesLeft":1' slots list
replies "it is blessed" 'version 2.0 is good' slots bless
end_guest
[ "$(mtype -i "$(at 1)" ::/autoboot.txt | grep -m1 boot_partition)" = boot_partition=3 ] && ok "autoboot.txt names its side" || bad "autoboot.txt names its side"
end_test
