#pragma once

#include <string>

#include "agent/schema/homes.pb.h"
#include "init/base/clock.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::client {

// Keeps the files that a restore, a failover or an import has replaced, for a week and while the disk has room. Each
// volume's are a directory `.replaced/TIME_VOLUME` in `volumes_dir`. The calls block. Any thread.
struct ReplacedFiles {
  static constexpr Duration kLifetime = std::chrono::days(7);

  const Clock& clock;
  std::string volumes_dir;
  uint64_t free_reserves = 3;  // So many of the node's reserves stay free. Standby copies need two.

  // Calls volumes::settle_replacement(). Returns a sentence on the replaced files, or "" if there were none.
  Result<std::string> settle(const kernel::Beneath& volume, const schema::HomeData& data) const;
  // Deletes what is too old, and then the oldest while room is short. Returns whether any are left.
  Result<bool> sweep() const;
};

}  // namespace steppe::client
