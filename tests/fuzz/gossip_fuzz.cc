#include <cstdint>
#include <cstdlib>

#include "agent/cluster/gossip/engine.h"
#include "agent/cluster/gossip/seal.h"

// A datagram that anybody may send, and a packet and a state as a member may send them. The input is also laid over real
// ones, as the engine's branches do not guide the search.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe;
  const std::string input(reinterpret_cast<const char*>(data), size);
  const auto over = [&](std::string real) {
    for (size_t at = 0; at + 1 < size; at += 2) real[data[at] % real.size()] = input[at + 1];
    return real;
  };
  SeededRng rng(1);
  const gossip::Keyring keyring(Secret("key"));
  gossip::Seal seal(rng, keyring);
  if (seal.open(input).ok()) std::abort();
  if (*seal.open(*seal.close(seal.secret(), input)) != input) std::abort();

  gossip::Engine own(1, "own", "card");
  gossip::Engine other(2, "other", "card");
  MonoTime now{};
  if (!other.merge(now, own.state())) std::abort();
  static_cast<void>(own.receive(now, input));
  static_cast<void>(own.merge(now, input));
  static_cast<void>(own.merge(now, over(other.state())));
  for (int turn = 0; turn < 16; ++turn) {
    now = now + std::chrono::seconds(3);
    other.advance(now);
    for (const auto& packet : other.take_packets()) static_cast<void>(own.receive(now, over(packet.bytes)));
    own.advance(now);
    for (const auto& packet : own.take_packets()) {
      if (packet.bytes.size() > gossip::kLargestPacket) std::abort();
    }
  }
  return 0;
}
