#!/usr/bin/env python3
"""Mounts an empty FUSE file system at the given directory. SIGSTOP makes it a share whose server is away.

The structures are those of the kernel's include/uapi/linux/fuse.h, protocol 7.31. Nothing is cached.
"""

import ctypes
import errno
import os
import stat
import struct
import sys

LOOKUP, FORGET, GETATTR, STATFS, INIT, OPENDIR, READDIR, RELEASEDIR = 1, 2, 3, 17, 26, 27, 28, 29
INTERRUPT, BATCH_FORGET = 36, 42

ANSWERS = {
    INIT: struct.pack("<IIIIHHI", 7, 31, 0, 0, 0, 0, 4096).ljust(64, b"\0"),
    GETATTR: bytes(16) + struct.pack("<6Q10I", 1, 0, 0, 0, 0, 0, 0, 0, 0, stat.S_IFDIR | 0o777, 2, 0, 0, 0, 4096, 0),
    STATFS: struct.pack("<5Q3I", 1 << 30, 1 << 30, 1 << 30, 1 << 20, 1 << 20, 4096, 255, 4096).ljust(80, b"\0"),
    OPENDIR: bytes(16),
    READDIR: b"",
    RELEASEDIR: b"",
}

device = os.open("/dev/fuse", os.O_RDWR)
options = f"fd={device},rootmode=40000,user_id=0,group_id=0,allow_other".encode()
if ctypes.CDLL(None, use_errno=True).mount(b"share", sys.argv[1].encode(), b"fuse", 0, options) != 0:
    sys.exit(f"mount: {os.strerror(ctypes.get_errno())}")

while True:
    try:
        operation, unique = struct.unpack_from("<IQ", os.read(device, 1 << 16), 4)
        if operation in (FORGET, BATCH_FORGET, INTERRUPT):
            continue
        body = ANSWERS.get(operation, b"")
        error = 0 if operation in ANSWERS else errno.ENOENT if operation == LOOKUP else errno.ENOSYS
        os.write(device, struct.pack("<IiQ", 16 + len(body), -error, unique) + body)
    except FileNotFoundError:  # the caller was killed meanwhile
        continue
    except OSError:  # unmounted
        break
