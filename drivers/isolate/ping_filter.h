#pragma once

#include <linux/filter.h>

#include <vector>

#include "init/sys/kernel/capabilities.h"

namespace steppe::isolate {

// Adds CAP_NET_RAW to `bounding`, and puts rules before the seccomp program `filter` that leave the capability one use: a
// raw ICMP socket for IPv4, with the task's own source address. BusyBox's ping needs that.
//
// A filter cannot read the arguments of socketcall(2), so programs of 32-bit x86 that use it get no sockets.
void allow_ping(kernel::CapabilitySet& bounding, std::vector<sock_filter>& filter);

}  // namespace steppe::isolate
