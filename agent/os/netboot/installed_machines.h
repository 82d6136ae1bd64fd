#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/netboot.pb.h"
#include "agent/state/snapshot.h"
#include "init/base/clock.h"

// Machines whose disks have an image. Much firmware tries the network first, whatever order an installer has set. An
// answer would start the offered image on the disk's state, without a trial, and undo every rollout. So the servers
// leave such a machine to its disk, unless its owner offers it the network for one start.
namespace steppe::netboot {

struct InstalledMachine {
  schema::NetbootInstalled shown;
  std::string boot_id;  // of its last start
};

// These are pure, and absent for a machine that is not installed. Of nodes with one card, the last report counts.
std::optional<InstalledMachine> installed_by_cards(const state::Snapshot& snapshot,
                                                   const std::vector<std::string>& ids);
std::optional<InstalledMachine> installed_node(const state::Snapshot& snapshot, std::string_view node_id);
std::vector<InstalledMachine> installed_machines(const state::Snapshot& snapshot);

// An installed machine that asks for admission has not found its disk. It is held back for as long as a disk may take,
// or it would install itself on another one. Only the leader's memory has this.
class DiskWaits {
 public:
  static constexpr Duration kLimit = std::chrono::minutes(3);

  // `public_key` tells one start of the node from the next.
  bool holds_back(const std::string& node_id, const std::string& public_key, MonoTime now);

 private:
  struct Wait {
    std::string public_key;
    MonoTime since;
  };
  std::map<std::string, Wait> waits_;  // by node id
};

}  // namespace steppe::netboot
