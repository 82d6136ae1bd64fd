#!/usr/bin/env bash
# (long) The Pi's own U-Boot, whose serial port receives text, applies overlays to each model's tree, and survives a bad one.
export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=/src/tests/integration/programs
. "$(dirname "$0")/../lib/image_guest.sh"
. "$(dirname "$0")/../lib/pi.sh"

# A probe takes the kernel's place, so the image needs no agent, and few drivers.
cp "$work/stand-in" "$work/bin/steppe"
sed -i 's/"virtio", "storage", "net-common", "usb", "fs", "watchdog-arm", "container", /"fs", /; /^task_root {/,/^}/d' "$work/pi.hcl"
sed -i '/^asked task/d; /^package task/d' "$work/pi.arm64.backports.lock"

# card_with OVERLAYS: $extra has the word that chooses them.
card_with() {
  printf 'version = 1\nboot {\n  overlays = {\n%s\n  }\n}\n' "$1" >"$work/machine.hcl"
  new_card one
  extra=$(mtype -i "$first" ::/EFI/steppe/arguments/KEPT.ENV | sed -n 's/^steppe_extra=//p')
}
# tree_has NAME PYTHON: asserts on `nodes`, the tree that the kernel got, and on `labelled(LABEL)`.
tree_has() {
  python3 - "$work/pl011" <<PY && ok "$1" || bad "$1"
import sys
from image_drivers import read_tree
shown = open(sys.argv[1], "rb").read()
nodes = read_tree(shown[shown.index(b"\xd0\x0d\xfe\xed"):])
path = lambda label: nodes["/__symbols__"][label][:-1].decode()
labelled = lambda label: nodes[path(label)]
$2
PY
}
# as_model TREE: QEMU has only a Pi 3. A script before the card's own loads that model's tree, as its firmware would.
as_model() {
  mren -i "$first" ::/boot.scr ::/card.scr 2>/dev/null
  python3 - "$1" <<'PY' | mcopy -o -i "$first" - ::/boot.scr
import struct, sys, zlib
text = f"setenv fdt_addr 0x08000000\nload mmc 0:1 0x08000000 {sys.argv[1]}.dtb\nload mmc 0:1 0x01000000 card.scr\nsource 0x01000000\n"
data = struct.pack(">II", len(text), 0) + text.encode()
header = lambda crc: struct.pack(">8I32x", 0x27051956, crc, 0, len(data), 0, 0, zlib.crc32(data), 0x05160600)
sys.stdout.buffer.write(header(zlib.crc32(header(0))) + data)
PY
}

clock=$("$arm64/usr/bin/dtc" -q -@ -O dtb - <<'DTS' | base64
/dts-v1/;
/plugin/;
&i2c1 { rtc@68 { compatible = "dallas,ds1307"; reg = <0x68>; }; };
DTS
)
all='
assert labelled("i2c1")["status"] == labelled("spi")["status"] == b"okay\0"
assert nodes[path("i2c1") + "/rtc@68"]["compatible"] == b"dallas,ds1307\0"
assert nodes[path("spi") + "/spidev@1"]["reg"] == b"\0\0\0\1"
assert labelled("spi")["pinctrl-0"] == labelled("spi0_gpio7")["phandle"]
assert nodes["/onewire"]["gpios"] == labelled("gpio")["phandle"] + b"\0\0\0\4\0\0\0\6"
assert nodes["/pwm-fan"]["pwms"][:4] == nodes[path("firmware") + "/pwm"]["phandle"]
assert nodes[path("cpu_thermal") + "/cooling-maps/hot"]["cooling-device"][:4] == nodes["/pwm-fan"]["phandle"]'

card_with "i2c = true, spi = true, one_wire = true, poe_fan = true
clock = <<EOT
$clock
EOT"
loader_chooses "U-Boot starts a Pi 3 while its serial port receives text" 2
tree_has "with the built-in overlays and the owner's" "$all"
on_trial ''
extra='' loader_chooses "their removal can be tried" 2
tree_has "and that start has none of them" 'assert "/onewire" not in nodes'
as_model bcm2711-rpi-4-b
loader_chooses "it takes the tree of a Pi 4" 2
tree_has "and applies them there" "$all"

as_model bcm2712-rpi-5-b
serial=ttyAMA10 failure=loader.failed_overlay=poe_fan loader_chooses "on a Pi 5 it names the overlay that does not fit" 2
tree_has "and leaves the tree as it was" 'assert "/onewire" not in nodes and labelled("rp1_i2c1")["status"] != b"okay\0"'

card_with 'i2c = true, one_wire = true'
as_model bcm2712-rpi-5-b
serial=ttyAMA10 loader_chooses "a Pi 5 has its console on the debug connector" 2
tree_has "and I2C and 1-Wire on the pins of its RP1" '
assert labelled("rp1_i2c1")["status"] == b"okay\0"
assert labelled("rp1_i2c1")["pinctrl-0"] == nodes[path("rp1_gpio") + "/i2c1-state"]["phandle"]
assert nodes["/onewire"]["gpios"][:4] == labelled("rp1_gpio")["phandle"]'

card_with "one_wire = true, clock = \"$(tr -d '\n' <<<"$clock")\""
as_model bcm2712-rpi-5-b
serial=ttyAMA10 failure=loader.failed_overlay=clock loader_chooses "an owner's overlay with an unknown label is named too" 2
end_test
