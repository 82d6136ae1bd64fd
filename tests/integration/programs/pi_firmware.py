"""A model of a Raspberry Pi's firmware, from its documentation (autoboot.txt, config.txt, "Boot sequence").

    pi_firmware.py CARD BOARD DIR        puts what it loads into DIR (kernel, dtb), and prints the partition's number
    pi_firmware.py --section IMAGE NAME  prints a section of an image

BOARD is the name of a device tree, such as bcm2711-rpi-4-b.
"""

import struct
import subprocess
import sys
from pathlib import Path

FAT_IN_MBR = {0x0B, 0x0C, 0x0E}
FAT_IN_GPT = {bytes.fromhex("a2a0d0ebe5b9334487c068b6b72699c7"), bytes.fromhex("28732ac11ff8d211ba4b00a0c93ec93b")}


def fat_partitions(card: Path, reads_gpt: bool) -> dict[int, int]:
    """The first sector of each, by its number. Firmware of either kind must find the same ones."""
    with card.open("rb") as file:
        head = file.read(34 * 512)
    entries = [struct.unpack_from("<4xB3xII", head, 446 + 16 * i) for i in range(4)]
    in_mbr = {i + 1: first for i, (kind, first, _) in enumerate(entries) if kind in FAT_IN_MBR}
    if head[510:512] != b"\x55\xaa" or not (reads_gpt or 1 in in_mbr):
        sys.exit("the first entry of the MBR is no FAT partition")
    rows = [struct.unpack_from("<16s16xQ", head, 1024 + 128 * i) for i in range(128)]
    in_gpt = {i + 1: first for i, (kind, first) in enumerate(rows) if kind in FAT_IN_GPT}
    if in_mbr != in_gpt or not any(entry[:2] == (0xEE, 1) for entry in entries):
        sys.exit(f"MBR and GPT differ: {in_mbr}, {in_gpt}")
    return in_gpt


def read(card: Path, sector: int, name: str) -> bytes:
    done = subprocess.run(["mtype", "-i", f"{card}@@{sector * 512}", f"::/{name}"], capture_output=True, check=False)
    if not done.stdout:
        sys.exit(f"no {name} in the partition at sector {sector}")
    return done.stdout


def settings(text: bytes) -> dict[str, str]:
    """Those that hold without the tryboot flag."""
    found, applies = {}, True
    for line in text.decode().splitlines():
        if line.startswith("["):
            applies = line == "[all]"
        elif applies and "=" in line and not line.startswith("#"):
            name, _, value = line.partition("=")
            found[name] = value
    return found


def start(card: Path, board: str, into: Path) -> int:
    is_pi4 = board.startswith("bcm2711")
    partitions = fat_partitions(card, reads_gpt=is_pi4)
    if not is_pi4:
        read(card, partitions[1], "bootcode.bin")
    autoboot = read(card, partitions[1], "autoboot.txt")
    if len(autoboot) > 512 or settings(autoboot).get("tryboot_a_b") != "1":
        sys.exit("autoboot.txt is longer than 512 bytes, or lacks tryboot_a_b=1")
    number = int(settings(autoboot)["boot_partition"])
    # Firmware that ignores autoboot.txt stays on the first partition.
    for sector in (partitions[1], partitions[number]):
        suffix = "4" if is_pi4 else ""
        read(card, sector, f"fixup{suffix}.dat")
        config = settings(read(card, sector, "config.txt"))
        kernel, tree = read(card, sector, config["kernel"]), read(card, sector, f"{board}.dtb")
        if not read(card, sector, f"start{suffix}.elf").startswith(b"\x7fELF") or tree[:4] != b"\xd0\x0d\xfe\xed":
            sys.exit("start.elf or the device tree is something else")
        if config.get("arm_64bit") != "1" or config.get("upstream_kernel") != "1":
            sys.exit("config.txt asks for 32 bits, or for device trees of other names")
    into.mkdir(exist_ok=True)
    (into / "kernel").write_bytes(kernel)
    (into / "dtb").write_bytes(tree)
    return number


def section(image: bytes, wanted: str) -> bytes:
    header = struct.unpack_from("<I", image, 0x3C)[0]
    count, optional = struct.unpack_from("<H12xH", image, header + 6)
    for i in range(count):
        name, size, offset = struct.unpack_from("<8s8xII", image, header + 24 + optional + 40 * i)
        if name.rstrip(b"\0") == wanted.encode():
            return image[offset : offset + size]
    sys.exit(f"no section {wanted}")


if __name__ == "__main__":
    if sys.argv[1] == "--section":
        sys.stdout.buffer.write(section(Path(sys.argv[2]).read_bytes(), sys.argv[3]))
    else:
        print(start(Path(sys.argv[1]), sys.argv[2], Path(sys.argv[3])))
