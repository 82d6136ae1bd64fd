#!/usr/bin/env python3
"""serial_line.py DEVICE: links DEVICE to a new terminal, types standard input there, and prints what it shows."""

import os
import pty
import select
import sys

ours, theirs = pty.openpty()
os.symlink(os.ttyname(theirs), sys.argv[1])

while True:
    for source in select.select([0, ours], [], [])[0]:
        os.write(1 if source == ours else ours, os.read(source, 4096))
