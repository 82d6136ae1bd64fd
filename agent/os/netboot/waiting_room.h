#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/netboot.pb.h"
#include "init/base/clock.h"

namespace steppe::netboot {

// The machines that ask and are not known. In the leader's memory alone: strangers write nothing to the log, and a new
// leader has them all again once they have asked again.
class WaitingRoom {
 public:
  static constexpr size_t kPlaces = 2048, kPlacesOfOneAddress = 16;
  static constexpr Duration kForgotten = std::chrono::minutes(1);  // after it has last asked

  struct Machine {
    schema::NetbootWaiting shown;
    std::string public_key;
    std::string default_name;  // if its rule gives it none
    MonoTime asked;
  };
  enum class Entered : uint8_t { kNew, kAgain, kFull };

  // What is shown of a key stays as it first came: a public key is no secret, and others may send it with other words.
  Entered enter(Machine machine);
  void leave(const std::string& public_key) { machines_.erase(public_key); }
  // Those with this code or id, or all for "". Who came first stands first.
  std::vector<Machine> find(std::string_view name, MonoTime now);

 private:
  void forget(MonoTime now);

  std::map<std::string, Machine> machines_;  // by public key
};

}  // namespace steppe::netboot
