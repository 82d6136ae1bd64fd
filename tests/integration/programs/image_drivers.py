"""Checks that an image has the drivers of common machines.

    image_drivers.py pc INITRD
    image_drivers.py pi INITRD KERNEL DEVICE-TREE...     the device trees are files of the image
"""

import fnmatch
import re
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

# Vendor and device; for a controller that its driver takes by its class, that too.
PCI = {
    "8086:2918": "lpc_ich", "8086:8c5c": "lpc_ich", "8086:1c02:010601": "ahci", "144d:a808:010802": "nvme",
    "8086:9a0b": "vmd", "1000:005d": "megaraid_sas", "1000:0079": "megaraid_sas", "1000:0072": "mpt3sas",
    "1000:00a5": "mpi3mr",
    "1000:0097": "mpt3sas", "103c:323a:010400": "hpsa", "9005:028f": "smartpqi", "1000:0030": "mptspi",
    "1000:0054": "mptsas", "1000:0012:010000": "sym53c8xx", "8086:1d6b": "isci", "10de:03f6": "sata_nv",
    "1912:0014:0c0330": "xhci_pci_renesas", "10ec:8168": "r8169", "10ec:8125": "r8169", "8086:15b8": "e1000e",
    "8086:1521": "igb", "8086:125c": "igc", "8086:10fb": "ixgbe", "8086:1572": "i40e", "8086:159b": "ice",
    "8086:154c": "iavf", "8086:10ed": "ixgbevf", "14e4:165f": "tg3", "14e4:1639": "bnx2", "14e4:168e": "bnx2x",
    "14e4:16d7": "bnxt_en", "15b3:1003": "mlx4_core", "15b3:1017": "mlx5_core", "1969:e0b1": "alx",
    "1969:1083": "atl1c", "11ab:4364": "sky2", "10de:03ef": "forcedeth", "1d6a:07b1": "atlantic",
    "19a2:0710": "be2net", "1414:00ba": "mana", "1077:8070": "qede", "1137:0043": "enic", "1924:0a03": "sfc",
    "1425:5401": "cxgb4",
}  # fmt: skip
USB = {
    "0bda:8153": "r8152", "0b95:1790": "ax88179_178a", "0b95:7720": "asix", "2eca:c101": "aqc111",
    "0403:6001": "ftdi_sio", "10c4:ea60": "cp210x", "1a86:7523": "ch341", "067b:2303": "pl2303",
}  # fmt: skip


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
    for module in ("ipmi_si", "ipmi_devintf"):
        if not any(name == module and fnmatch.fnmatchcase("acpi:IPI0001:", alias) for alias, name in aliases):
            faults.append(f"a management controller does not load {module}")
    if not any(name == "broadcom" for _, name in aliases):
        faults.append("tg3 lacks the driver of its PHY")
    return faults


Node = dict[str, bytes]
# Properties that name suppliers, and the property of a supplier that says how many cells follow its handle.
SUPPLIERS = {"clocks": "#clock-cells", "resets": "#reset-cells", "phys": "#phy-cells", "dmas": "#dma-cells",
             "power-domains": "#power-domain-cells", "mboxes": "#mbox-cells", "gpios": "#gpio-cells",
             "gpio": "#gpio-cells", "supply": "", "firmware": "", "pwrseq": "", "handle": "", "parent": ""}  # fmt: skip


def read_tree(blob: bytes) -> dict[str, Node]:
    """The nodes of a flattened device tree, by path."""
    at, strings = struct.unpack_from(">II", blob, 8)
    nodes: dict[str, Node] = {}
    path: list[str] = []
    while (token := struct.unpack_from(">I", blob, at)[0]) != 9:
        at += 4
        if token == 1:
            path.append(blob[at : blob.index(b"\0", at)].decode())
            nodes["/".join(path)] = {}
            at += len(path[-1]) + 1
        elif token == 2:
            path.pop()
        elif token == 3:
            size, name = struct.unpack_from(">II", blob, at)
            key = blob[strings + name : blob.index(b"\0", strings + name)].decode()
            nodes["/".join(path)][key] = blob[at + 8 : at + 8 + size]
            at += 8 + size
        at += -at % 4
    return nodes


def check_pi(lib: Path, kernel: bytes, tree: Path) -> list[str]:
    nodes = read_tree(tree.read_bytes())
    by_handle = {node["phandle"]: path for path, node in nodes.items() if "phandle" in node}
    aliases = [alias for alias, _ in aliases_of(lib)]
    # Linux does not wait for a supplier that is disabled, as the displays' clocks are.
    enabled = [path for path, node in nodes.items() if node.get("status", b"okay\0") == b"okay\0"]
    needed = [path for path in enabled if re.search(r"/(mmc|usb|ethernet|pcie|mdio)@[^/]*$", path)]
    faults = [] if len(needed) >= 2 else [f"{tree.name} has no controllers"]
    for path in needed:  # it grows meanwhile
        found = [path.rpartition("/")[0]] if path else []
        for key, value in nodes[path].items():
            cells = SUPPLIERS.get(key, SUPPLIERS.get(key.rpartition("-")[2]))
            while cells is not None and value[:4] in by_handle:
                found.append(by_handle[value[:4]])
                value = value[4 + 4 * int.from_bytes(nodes[found[-1]].get(cells, b"")) :]
        needed += [one for one in dict.fromkeys(found) if one in enabled and one not in needed]
        names = nodes[path].get("compatible", b"").decode().split("\0")[:-1]
        # The kernel of arm64 is not compressed, so the names that its own drivers take can be found in it.
        known = any(f"of:N*T*C{name}" in aliases or b"\0" + name.encode() + b"\0" in kernel for name in names)
        if names and (card := re.fullmatch(r"pci(\w+),(\w+)", names[0])):
            start = f"pci:v{int(card[1], 16):08X}d{int(card[2], 16):08X}"
            known = any(alias.startswith(start) for alias in aliases)
        # These are found by their bus, or belong to their parent's driver.
        implied = r"usb\w+,|ethernet-phy-|snps,dwmac-mdio|allwinner,sun8i-h3-mdio-"
        if path and names and not known and not re.match(implied, names[0]):
            faults.append(f"{tree.name}: no driver for {path} ({names[0]})")
    return faults


def main() -> None:
    with tempfile.TemporaryDirectory() as scratch:
        lib = unpack_root(Path(sys.argv[2]), Path(scratch))
        faults = check_pc(lib) if sys.argv[1] == "pc" else []
        for tree in sys.argv[4:]:
            faults += check_pi(lib, Path(sys.argv[3]).read_bytes(), next(lib.rglob(tree)))
    sys.exit("\n".join(faults) or None)


if __name__ == "__main__":
    main()
