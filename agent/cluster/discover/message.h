#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/bytes.h"
#include "init/io/stream.h"

namespace steppe::discover {

// What is said in multicast DNS (RFC 6762) about services of a type (RFC 6763). A type is "_steppe._tcp.local"; case does not
// matter in names.

// Who offers it? The answer is wanted by unicast, or by multicast if `id` is 0.
std::string question(std::string_view type, uint16_t id);

struct Asked {
  uint16_t id = 0;
  bool wants_unicast = false;
};
// nullopt: the packet does not ask for this type.
std::optional<Asked> asks_for(ByteView packet, std::string_view type);

struct Offer {
  std::string name;  // of this one among those of the type
  io::Address at;  // an IP address
};
// To whoever asked from a port of its own, as it is the answer to the question `id`, which it repeats. `id` 0 and no
// repetition: to all.
std::string answer(std::string_view type, const Offer& offer, uint16_t id, bool repeats_question);

// Where a packet says that services of this type are. Empty: nothing about it, or no DNS at all.
std::vector<io::Address> addresses_in(ByteView packet, std::string_view type);

}  // namespace steppe::discover
