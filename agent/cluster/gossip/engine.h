#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/clock.h"

struct SteppeGossip;

namespace steppe::gossip {

inline constexpr size_t kLargestPacket = 1340;  // before it is sealed
inline constexpr size_t kLargestMember = 420;  // name and card: a packet names up to three
inline constexpr size_t kMostMembers = 1024;

// SWIM (Das, Gupta and Motivala, 2002) by the crate foca, with its settings for wide networks: a probe every 5 s, and 30 s
// for a suspect to answer. The dead are forgotten after a day. Pure: the same seed and calls give the same packets.
class Engine {
 public:
  struct Known {
    std::string name;
    std::string card;  // whatever that member says of itself
    bool alive = false;
  };
  struct Packet {
    std::string card;  // of its receiver
    std::string bytes;
  };

  Engine(uint64_t seed, std::string_view name, std::string_view card);

  // False: no correct member sends that, or there are too many members.
  [[nodiscard]] bool receive(MonoTime now, std::string_view packet);
  // All members, this one too, for another one's merge().
  std::string state() const;
  [[nodiscard]] bool merge(MonoTime now, std::string_view state);
  void set_card(MonoTime now, std::string_view card);
  // Only one that is not alive.
  void forget(std::string_view name);
  // Does what is due. Returns when the next thing is, which any other call may change.
  MonoTime advance(MonoTime now);

  std::vector<Known> others() const;
  std::vector<Packet> take_packets();

 private:
  std::unique_ptr<SteppeGossip, void (*)(SteppeGossip*)> swim_;
};

}  // namespace steppe::gossip
