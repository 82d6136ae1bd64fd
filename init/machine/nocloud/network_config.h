#pragma once

#include <string>
#include <string_view>

#include "init/base/result.h"

namespace steppe::nocloud {

// cloud-init's `network-config`, version 1 (which Proxmox writes) or 2, as a valid machine configuration with a `network`
// block: cards, bonds and VLANs with their addresses, routes, MTU and name servers. kUnsupported for bridges and Wi-Fi;
// kNotFound when it configures nothing. Any bytes are safe to read. Pure.
Result<std::string> translate_network_config(std::string_view yaml);

}  // namespace steppe::nocloud
