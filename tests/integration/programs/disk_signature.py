#!/usr/bin/env python3
"""Writes a signature whose own tool needs a kernel module or is not in Debian: disk_signature.py raid|zfs|vmfs FILE"""

import os
import struct
import sys


def raid(size: int) -> tuple[int, bytes]:
    """Returns a RAID 5 member's superblock of metadata 1.0, which is at the end (linux/raid/md_p.h)."""
    sector = (size // 512 - 16) & ~7
    block = bytearray(256)
    struct.pack_into("<II8x16s32s8xI", block, 0, 0xA92B4EFC, 1, b"0123456789abcdef", b"nas:md", 5)
    struct.pack_into("<Q", block, 144, sector)
    total = sum(struct.unpack("<64I", block))
    struct.pack_into("<I", block, 216, (total + (total >> 32)) & 0xFFFFFFFF)
    return sector * 512, bytes(block)


def zfs(size: int) -> tuple[int, bytes]:
    """Returns the last of a pool member's four labels, as a list of names and numbers in XDR."""
    pairs = b""
    for name, number in {b"version": 5000, b"state": 1, b"txg": 4, b"pool_guid": 7, b"guid": 8}.items():
        body = struct.pack(">I", len(name)) + name + bytes(-len(name) % 4) + struct.pack(">IIQ", 8, 1, number)
        pairs += struct.pack(">II", len(body) + 8, 32) + body
    return size - (240 << 10), struct.pack(">BBxxII", 1, 1, 0, 1) + pairs


def vmfs(_size: int) -> tuple[int, bytes]:
    return 1 << 20, struct.pack("<I", 0xC001D00D)


offset, signature = {"raid": raid, "zfs": zfs, "vmfs": vmfs}[sys.argv[1]](os.path.getsize(sys.argv[2]))
with open(sys.argv[2], "r+b") as disk:
    disk.seek(offset)
    disk.write(signature)
