#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace steppe::device {

// An Ethernet or Wi-Fi link that has hardware behind it.
struct NetworkCard {
  // How well the address tells this machine from others, the best first.
  enum class Origin : uint8_t {
    kBuiltIn,
    kUsb,  // A management controller's card has one address in all servers of some models, and a dongle moves.
    kMadeUp,  // The kernel draws a new one at each start.
  };

  std::string name;
  std::string address;  // its own, also in a bond; in lower case
  Origin origin = Origin::kBuiltIn;
};

// Returns the cards by name. `root` is "/" except in tests. Blocks.
std::vector<NetworkCard> network_cards(const std::string& root = "/");

// Returns the sorted addresses of the cards with the best origin that there is. Pure.
std::vector<std::string> identifying_addresses(const std::vector<NetworkCard>& cards);

}  // namespace steppe::device
