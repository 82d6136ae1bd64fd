"""image_drivers.py INITRD: checks that an image has the drivers and firmware of common machines."""

import fnmatch
import re
import subprocess
import sys
import tempfile
from pathlib import Path

# Vendor and device; for a controller that its driver takes by its class, that too.
PCI = {
    "8086:2918": "lpc_ich", "8086:8c5c": "lpc_ich", "8086:1c02:010601": "ahci", "144d:a808:010802": "nvme",
    "8086:9a0b": "vmd", "1000:005d": "megaraid_sas", "1000:0079": "megaraid_sas", "1000:0072": "mpt3sas",
    "1000:0097": "mpt3sas", "103c:323a:010400": "hpsa", "9005:028f": "smartpqi", "1000:0030": "mptspi",
    "1000:0054": "mptsas", "1000:0012:010000": "sym53c8xx", "8086:1d6b": "isci", "10de:03f6": "sata_nv",
    "1912:0014:0c0330": "xhci_pci_renesas", "10ec:8168": "r8169", "10ec:8125": "r8169", "8086:15b8": "e1000e",
    "8086:1521": "igb", "8086:125c": "igc", "8086:10fb": "ixgbe", "8086:1572": "i40e", "8086:159b": "ice",
    "8086:154c": "iavf", "8086:10ed": "ixgbevf", "14e4:165f": "tg3", "14e4:1639": "bnx2", "14e4:168e": "bnx2x",
    "14e4:16d7": "bnxt_en", "15b3:1003": "mlx4_core", "15b3:1017": "mlx5_core", "1969:e0b1": "alx",
    "1969:1083": "atl1c", "11ab:4364": "sky2", "10de:03ef": "forcedeth", "1d6a:07b1": "atlantic",
    "19a2:0710": "be2net", "1414:00ba": "mana",
}  # fmt: skip
USB = {
    "0bda:8153": "r8152", "0b95:1790": "ax88179_178a", "0b95:7720": "asix", "2eca:c101": "aqc111",
    "0403:6001": "ftdi_sio", "10c4:ea60": "cp210x", "1a86:7523": "ch341", "067b:2303": "pl2303",
}  # fmt: skip
WITHOUT_FIRMWARE = {
    "ql2*_fw.bin": "QLogic's adapters have their firmware in flash",
    "bnx2x/*-7.13.15.0.fw": "the driver falls back to it only without 7.13.21.0",
    "isci/*": "the driver reads the same parameters from the controller's option ROM",
    "renesas_usb_fw.mem": "not in Debian; most of these cards have it in a ROM",
}


def unpack_root(initrd: Path, into: Path) -> Path:
    content = initrd.read_bytes()
    (into / "root.sqfs").write_bytes(content[content.index(b"hsqs", content.index(b"root.sqfs\0")) :])
    subprocess.run(["unsquashfs", "-q", "-n", "-d", into / "root", into / "root.sqfs", "*/usr/lib"], check=True)
    return next(into.glob("root/*/usr/lib/modules")).parent


def aliases_of(lib: Path) -> list[tuple[str, str]]:
    lines = [line.split() for line in next(lib.glob("modules/*/modules.index")).read_text().splitlines()]
    return [(words[1], words[2]) for words in lines if words[0] == "alias"]


def check_pc(lib: Path) -> list[str]:
    aliases = aliases_of(lib)
    faults = []
    for bus, table in (("pci", PCI), ("usb", USB)):
        for ids, module in table.items():
            vendor, device, *rest = ids.upper().split(":")
            kind = rest[0] if rest else "020000"
            # Some drivers take their devices by subsystem or interface as well; any of those will do.
            start = f"pci:v0000{vendor}d0000{device}sv" if bus == "pci" else f"usb:v{vendor}p{device}d"
            whole = f"{start}00000000sd00000000bc{kind[:2]}sc{kind[2:4]}i{kind[4:]}"
            if not any(name == module and (alias.startswith(start) or fnmatch.fnmatchcase(whole, alias))
                       for alias, name in aliases):  # fmt: skip
                faults.append(f"{bus} {ids} does not resolve to {module}")
    for path in lib.glob("modules/**/*.ko"):
        for found in re.findall(rb"\0firmware=([^\0]+)", path.read_bytes()):
            name = found.decode()
            if not (lib / "firmware" / name).exists() and not any(fnmatch.fnmatch(name, it) for it in WITHOUT_FIRMWARE):
                faults.append(f"{path.name} names {name}, which is neither there nor waived")
    return faults


def main() -> None:
    with tempfile.TemporaryDirectory() as scratch:
        lib = unpack_root(Path(sys.argv[1]), Path(scratch))
        faults = check_pc(lib)
    sys.exit("\n".join(faults) or None)


if __name__ == "__main__":
    main()
