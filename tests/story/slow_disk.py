"""Serves a disk image through FUSE, one request at a time, for a loop device on top of it.

    slow_disk.py IMAGE MOUNT-POINT SWITCH

The mount point is a file. While the file SWITCH exists, the disk is as slow as a poor SD card. The messages are those
of linux/fuse.h, version 7.31.
"""

import ctypes
import errno
import os
import stat
import struct
import sys
import time

WRITE_BYTES_PER_SECOND = 10e6
READ_BYTES_PER_SECOND = 40e6
FLUSH_SECONDS = 0.03
MIN_SLEEP_SECONDS = 0.005  # Shorter sleeps are added up, since each overshoots on a busy host.

FORGET, GETATTR, OPEN, READ, WRITE, FSYNC, INIT, INTERRUPT, BATCH_FORGET = 2, 3, 14, 15, 16, 20, 26, 36, 42
BIG_WRITES, MAX_PAGES, FOPEN_DIRECT_IO = 1 << 5, 1 << 22, 1
MAX_WRITE_BYTES = 1 << 20
IN_HEADER = struct.Struct("4xIQ24x")  # opcode, unique
OUT_HEADER = struct.Struct("IiQ")  # len, error, unique
TRANSFER = struct.Struct("8xQI20x")  # fuse_read_in and fuse_write_in: offset, size
INIT_OUT = struct.Struct("II4xI4xI4xH34x")  # major, minor, flags, max_write, max_pages
ATTR_OUT = struct.Struct("Q8xQQ44xII20x")  # attr_valid, ino, size, mode, nlink
OPEN_OUT = struct.Struct("8xI4x")  # open_flags
WRITE_OUT = struct.Struct("I4x")  # size


def mount(path: str) -> int:
    device = os.open("/dev/fuse", os.O_RDWR)
    options = f"fd={device},rootmode={stat.S_IFREG:o},user_id=0,group_id=0,allow_other"
    if ctypes.CDLL(None, use_errno=True).mount(b"slow-disk", path.encode(), b"fuse", 0, options.encode()) != 0:
        raise OSError(ctypes.get_errno(), f"cannot mount {path}")
    return device


def execute(image: int, opcode: int, body: memoryview) -> tuple[bytes, float]:
    """Returns the answer, and the seconds that a slow disk takes for it."""
    if opcode == READ:
        offset, size = TRANSFER.unpack_from(body)
        return os.pread(image, size, offset), size / READ_BYTES_PER_SECOND
    if opcode == WRITE:
        offset, size = TRANSFER.unpack_from(body)
        return WRITE_OUT.pack(os.pwrite(image, body[TRANSFER.size :], offset)), size / WRITE_BYTES_PER_SECOND
    if opcode == FSYNC:
        return b"", FLUSH_SECONDS
    if opcode == INIT:
        return INIT_OUT.pack(7, 31, BIG_WRITES | MAX_PAGES, MAX_WRITE_BYTES, MAX_WRITE_BYTES // 4096), 0
    if opcode == GETATTR:
        return ATTR_OUT.pack(86400, 1, os.fstat(image).st_size, stat.S_IFREG | 0o600, 1), 0
    if opcode == OPEN:
        return OPEN_OUT.pack(FOPEN_DIRECT_IO), 0
    raise OSError(errno.ENOSYS, "a loop device does without it")


def serve(image_path: str, mount_point: str, switch: str) -> None:
    image = os.open(image_path, os.O_RDWR)
    device = mount(mount_point)
    request = memoryview(bytearray(2 * MAX_WRITE_BYTES))
    owed = 0.0
    while True:
        length = os.readv(device, [request])
        opcode, unique = IN_HEADER.unpack_from(request)
        if opcode in (FORGET, BATCH_FORGET, INTERRUPT):
            continue

        try:
            answer, seconds = execute(image, opcode, request[IN_HEADER.size : length])
        except OSError as error:
            os.write(device, OUT_HEADER.pack(OUT_HEADER.size, -(error.errno or errno.EIO), unique))
            continue

        if os.path.exists(switch):
            owed += seconds
        if owed >= MIN_SLEEP_SECONDS:
            time.sleep(owed)
            owed = 0
        os.writev(device, [OUT_HEADER.pack(OUT_HEADER.size + len(answer), 0, unique), answer])


if __name__ == "__main__":
    serve(*sys.argv[1:])
