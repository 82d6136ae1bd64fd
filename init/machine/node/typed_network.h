#pragma once

#include <string>
#include <vector>

#include "init/machine/node/console_line.h"
#include "init/sys/device/network_cards.h"

namespace steppe::node {

// Returns a typed address as JSON with the fields of the set-up page (SetupRequest), so that an installation keeps it.
// Cards are named by their MAC addresses where `cards` has them. Pure.
std::string as_setup_fields(const ConsoleLine& typed, const std::vector<device::NetworkCard>& cards);

}  // namespace steppe::node
