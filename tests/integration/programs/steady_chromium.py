#!/usr/bin/env python3
"""steady_chromium.py ARGUMENT...: runs a headless Chromium that does not notice changes of the host's addresses.

On such a change, Chromium fails each request that has no connection yet, with ERR_NETWORK_CHANGED. A test causes one
with every new link, whose IPv6 address appears a second or two later. No flag turns this off, but a Chromium that
cannot open a NETLINK_ROUTE socket assumes that it is online.
"""

import ctypes
import errno
import os
import socket
import struct
import sys

CHROMIUM = "/usr/bin/chromium-headless-shell"
SCMP_ACT_ERRNO, SCMP_ACT_ALLOW, SCMP_CMP_EQ = 0x50000, 0x7FFF0000, 4


def argument_is(index, value):
    """A struct scmp_arg_cmp."""
    return struct.pack("IiQQ", index, SCMP_CMP_EQ, value, 0)


seccomp = ctypes.CDLL("libseccomp.so.2")
seccomp.seccomp_init.restype = ctypes.c_void_p
rules = ctypes.c_void_p(seccomp.seccomp_init(SCMP_ACT_ALLOW))
call = seccomp.seccomp_syscall_resolve_name(b"socket")
conditions = argument_is(0, socket.AF_NETLINK) + argument_is(2, socket.NETLINK_ROUTE)
if seccomp.seccomp_rule_add_array(rules, SCMP_ACT_ERRNO | errno.EPROTONOSUPPORT, call, 2, conditions) != 0:
    sys.exit("the filter's rule is refused")
if seccomp.seccomp_load(rules) != 0:
    sys.exit("the filter is not loaded")
os.execv(CHROMIUM, [CHROMIUM, *sys.argv[1:]])
