"""cut_at_open.py MOUNT N: cuts an ext4 file system's power at the Nth opening of a file or directory on it.

It prints each opening. Odd cuts commit the journal first, so names survive without their content. Even cuts lose both.
"""

import ctypes
import fcntl
import os
import signal
import struct
import sys

# These are from linux/fanotify.h and linux/ext4.h.
CLASS_CONTENT, MARK_ADD, MARK_FILESYSTEM, OPEN_PERM, ON_DIRECTORY, ALLOW = 0x4, 0x1, 0x100, 0x10000, 0x40000000, 0x1
SHUTDOWN, FLUSH_LOG, NO_FLUSH = 0x8004587D, 1, 2
EVENT = struct.Struct("IBBHQii")


def hold_openings(disk: int) -> int:
    libc = ctypes.CDLL(None, use_errno=True)
    events: int = libc.fanotify_init(CLASS_CONTENT, os.O_RDONLY | os.O_NONBLOCK)
    mask = ctypes.c_uint64(OPEN_PERM | ON_DIRECTORY)
    if events < 0 or libc.fanotify_mark(events, MARK_ADD | MARK_FILESYSTEM, mask, disk, None) != 0:
        sys.exit(f"fanotify: {os.strerror(ctypes.get_errno())}")
    return events


def main(mount: str, last: int) -> None:
    disk = os.open(mount, os.O_RDONLY)
    events = hold_openings(disk)
    print("armed", flush=True)

    for number in range(1, last + 1):
        opened = EVENT.unpack(os.read(events, EVENT.size))[5]
        print(number, os.readlink(f"/proc/self/fd/{opened}"), flush=True)
        if number < last:
            os.write(events, struct.pack("iI", opened, ALLOW))
        os.close(opened)

    if last > 0:
        os.kill(-1, signal.SIGSTOP)  # It runs among the processes of one host of lib/site.sh.
        fcntl.ioctl(disk, SHUTDOWN, struct.pack("I", FLUSH_LOG if last % 2 else NO_FLUSH))
        print("cut", flush=True)


if __name__ == "__main__":
    if os.readlink("/proc/self/ns/pid") == "pid:[4026531836]":  # PROC_PID_INIT_INO
        sys.exit("this stops all processes, so it needs a process namespace of its own")
    main(sys.argv[1], int(sys.argv[2]))
