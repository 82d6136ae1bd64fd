#pragma once

#include <string>
#include <vector>

#include "agent/schema/power.pb.h"
#include "init/io/links.h"
#include "init/sys/device/interfaces.h"

namespace steppe::machine_api {

// Returns AMD's "Magic Packet" for "02:00:5e:10:00:01": six bytes 0xff, then the address sixteen times. Pure.
Result<std::string> magic_packet(std::string_view mac);

// Returns the names of those that can broadcast into a network which holds one of the target's addresses. Pure.
std::vector<std::string> links_towards(const schema::WakeTarget& target,
                                       const std::vector<device::Interface>& interfaces);

// Broadcasts a packet for each of the target's cards on those links of this node, to UDP port 9.
io::Task<Result<>> send_wake_packets(io::Loop& loop, const schema::WakeTarget& target, schema::WakeAnswer& answer);

}  // namespace steppe::machine_api
