#!/usr/bin/env python3
"""A switch's LACP group with one tagged VLAN. It passes nothing that is untagged, or on a port that has not negotiated.

    switch_ports.py TAP VLAN PORT...

TAP has the VLAN's frames, untagged. QEMU's cards send theirs to these UDP ports of 127.0.0.1, and listen 100 above.
"""

import fcntl
import os
import select
import socket
import struct
import sys
import time

TUNSETIFF, TAP_WITHOUT_HEADER = 0x400454CA, 0x1002
SWITCH = bytes.fromhex("02000000ff01")
SLOW_PROTOCOLS = bytes.fromhex("0180c2000002") + SWITCH + b"\x88\x09"
ACTIVE_AND_IN_SYNC, COLLECTS_AND_DISTRIBUTES = 0x3D, 0x30


class Port:
    def __init__(self, number: int) -> None:
        self.number = number
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", number))
        self.partner = bytes(18)  # what the card has last said of itself

    def is_up(self) -> bool:
        return self.partner[14] & COLLECTS_AND_DISTRIBUTES == COLLECTS_AND_DISTRIBUTES

    def send(self, frame: bytes) -> None:
        self.socket.sendto(frame, ("127.0.0.1", self.number + 100))

    def announce(self) -> None:
        """Sends an LACPDU (IEEE 802.1AX-2014, 6.4.2.3)."""
        actor = struct.pack(">H6sHHHB3x", 1, SWITCH, 1, 1, self.number, ACTIVE_AND_IN_SYNC)
        self.send(SLOW_PROTOCOLS + b"\1\1\1\x14" + actor + b"\2\x14" + self.partner + b"\3\x10" + bytes(66))


def main() -> None:
    tap = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", sys.argv[1].encode(), TAP_WITHOUT_HEADER))
    tag = struct.pack(">HH", 0x8100, int(sys.argv[2]))
    ports = [Port(int(number)) for number in sys.argv[3:]]
    announced = 0.0

    while True:
        ready = select.select([tap, *(port.socket.fileno() for port in ports)], [], [], 1)[0]
        if time.monotonic() - announced > 1:
            announced = time.monotonic()
            for port in ports:
                port.announce()

        for port in ports:
            frame = port.socket.recv(65536) if port.socket.fileno() in ready else b""
            if frame[12:15] == b"\x88\x09\1":
                port.partner = frame[18:36]
            elif frame[12:16] == tag and port.is_up():
                os.write(tap, frame[:12] + frame[16:])

        if tap in ready:
            frame = os.read(tap, 65536)
            for port in [one for one in ports if one.is_up()][:1]:
                port.send(frame[:12] + tag + frame[12:])


if __name__ == "__main__":
    main()
