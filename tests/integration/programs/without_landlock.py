#!/usr/bin/env python3
"""without_landlock.py ERRNO PROGRAM ARGUMENT...: runs a program for which landlock_create_ruleset fails so."""

import ctypes
import errno
import os
import struct
import sys

LOAD_WORD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06
LANDLOCK_CREATE_RULESET = 444
RET_ERRNO, RET_ALLOW = 0x50000, 0x7FFF0000
PR_SET_SECCOMP, MODE_FILTER = 22, 2

steps = [
    (LOAD_WORD, 0, 0, 0),
    (JUMP_IF_EQUAL, 0, 1, LANDLOCK_CREATE_RULESET),
    (RETURN, 0, 0, RET_ERRNO | getattr(errno, sys.argv[1])),
    (RETURN, 0, 0, RET_ALLOW),
]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
program = struct.pack("HP", len(steps), ctypes.addressof(code))
if ctypes.CDLL(None).prctl(PR_SET_SECCOMP, MODE_FILTER, program, 0, 0) != 0:
    sys.exit("the filter is not loaded")
os.execv(sys.argv[2], sys.argv[2:])
