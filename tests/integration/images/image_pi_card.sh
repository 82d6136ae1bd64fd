#!/usr/bin/env bash
# (long) The product's card for a Raspberry Pi has the table and the files that a model of the firmware wants.
. "$(dirname "$0")/../lib/image_guest.sh"
. "$(dirname "$0")/../lib/pi.sh"

with_package_store "$bin/steppe-image" build /src/image/steppe.hcl -var "bin=$bin" -var compression=fast -raspberry-pi -o "$work/wrong" 2>&1 | grep 'needs an arm64 image' >"$work/out"
[ -s "$work/out" ] && ok "an amd64 image gets no card" || bad "an amd64 image gets no card"

pi_image one -raspberry-pi -join 10.0.0.1 -join-key "$work/join.key"
card=$(echo "$work"/one/*.pi.raw)
boards=(bcm2837-rpi-{3-a-plus,3-b,3-b-plus,zero-2-w} bcm2711-rpi-{4-b,400,cm4-io})
for board in "${boards[@]}"; do
  [ "$(python3 "$here/../programs/pi_firmware.py" "$card" "$board" "$work/loaded")" = 2 ] && ok "$board starts from partition 2" || bad "$board starts from partition 2"
done
sfdisk --verify "$card" 2>&1 | grep -q 'No errors detected' && [ "$(sfdisk --json "$card" | jq -r .partitiontable.label)" = gpt ] && ok "Linux sees a whole GPT" || bad "Linux sees a whole GPT"
side=$card@@65M
mtype -i "$side" ::/steppe.efi | cmp -s - "$work"/one/*.efi && ok "the first side has the signed image" || bad "the first side has the signed image"
for part in linux:kernel.img initrd:initrd.img; do
  python3 "$here/../programs/pi_firmware.py" --section "$work"/one/*.efi ".${part%:*}" >"$work/section"
  mtype -i "$side" "::/${part#*:}" >"$work/file"
  [ -s "$work/file" ] && cmp -s -n "$(stat -c %s "$work/file")" "$work/file" "$work/section" && ok "${part#*:} is the image's" || bad "${part#*:} is the image's"
done
mtype -i "$card@@1M" ::/steppe.hcl | grep -q "$(cat "$work/join.key")" && [ "$(stat -c %a "$card")" = 600 ] &&
  ok "the card has the join key, and only its owner reads it" || bad "the card has the join key, and only its owner reads it"

# The model notices what is wrong.
mdel -i "$side" ::/fixup4.dat
python3 "$here/../programs/pi_firmware.py" "$card" bcm2711-rpi-4-b "$work/loaded" 2>&1 | grep fixup4.dat >"$work/out"
[ -s "$work/out" ] && ok "without fixup4.dat a Pi 4 does not start" || bad "without fixup4.dat a Pi 4 does not start"
printf '\356' | dd of="$card" bs=1 seek=450 conv=notrunc status=none
python3 "$here/../programs/pi_firmware.py" "$card" bcm2837-rpi-3-b "$work/loaded" 2>&1 | grep MBR >"$work/out"
[ -s "$work/out" ] && ok "without FAT in the MBR a Pi 3 does not start" || bad "without FAT in the MBR a Pi 3 does not start"
end_test
