#pragma once

#include <string>
#include <vector>

#include "agent/schema/enrollment.pb.h"
#include "init/sys/device/interfaces.h"

namespace steppe::maintenance {

// Returns a sentence for each reason why the request's fixed address may cut the machine off. None is certain, because
// the machine may be meant for another network. `cards` are as they are now, and `browser` is the caller's IP address.
std::vector<std::string> network_doubts(const schema::SetupRequest& request,
                                        const std::vector<device::Interface>& cards, const std::string& browser);

}  // namespace steppe::maintenance
