#pragma once

#include <map>
#include <string>
#include <string_view>

#include "agent/server/core/core.h"
#include "agent/server/tenancy/variable_rules.h"

namespace steppe::server {

// The write that leaves a variable as it is, without its lock.
schema::ItemWrite without_lock(const VariableRow& row);

// When the locks of variables lapse: TTL and delay after they were taken or last renewed. Who holds one is in the
// state; the times are the leader's memory, and a new leader gives each lock its whole time again.
class VariableLocks {
 public:
  explicit VariableLocks(Core& core) : core_(core) {}

  // Leader only.
  void restore(const state::Snapshot& snapshot);
  void note(const state::Snapshot& snapshot, std::string_view id);  // the row changed, or went
  io::Task<endpoint::Outcome<>> release_due(DutyPass& pass);
  // False: it has lapsed, and is being released.
  bool renew(std::string_view id);

 private:
  struct Held {
    std::string lock_id;
    Duration term{};
    MonoTime until;
    bool lapsed = false;
  };
  io::Task<endpoint::Outcome<>> release(std::string id, std::string lock_id);

  Core& core_;
  std::map<std::string, Held, std::less<>> held_;  // by the row's id
};

}  // namespace steppe::server
