#include <cstdint>
#include <cstdlib>

#include "agent/cluster/discover/message.h"

// A packet that anybody on the network may send.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const steppe::ByteView packet(reinterpret_cast<const std::byte*>(data), size);
  static_cast<void>(steppe::discover::asks_for(packet, "_steppe._tcp.local"));
  for (const steppe::io::Address& one : steppe::discover::addresses_in(packet, "_steppe._tcp.local")) {
    if (!steppe::io::Address::parse(one.text()).ok()) std::abort();
  }
  return 0;
}
