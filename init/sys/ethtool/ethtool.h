#pragma once

#include <string>
#include <string_view>

#include "init/base/result.h"

// Reads and sets a network card's switches, as ethtool(8) does. A switch is an offload by its short name, "eee" or
// "wake_on_lan". kUnsupported: the card has no such switch. Blocking: a driver may reset its card.
namespace steppe::ethtool {

Result<bool> read_card_switch(const std::string& card, std::string_view name);
// The kernel may accept an offload and leave it as it was, so read it back.
Result<> set_card_switch(const std::string& card, std::string_view name, bool on);

}  // namespace steppe::ethtool
