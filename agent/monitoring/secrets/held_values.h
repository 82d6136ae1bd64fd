#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "agent/state/snapshot.h"

// Finds the tasks that run with a value that its variable no longer has (decision 0596). Pure.
namespace steppe::secrets {

// What a task reads of a variable when it starts, and not again.
struct HeldRead {
  std::string group, task;
  std::string space, path;
  std::set<std::string> items;  // empty: it may be any
};

struct OldValue {
  std::string task;
  std::string space, path;  // of the variable
};

// Valid as long as the snapshot. It decodes each version of a job once.
class HeldValues {
 public:
  explicit HeldValues(const state::Snapshot& snapshot) : snapshot_(snapshot) {}

  // A batch job has none: its next run reads the new values, and a restart would repeat its work.
  std::vector<OldValue> outdated_in(const state::AllocView& alloc);
  // The index of the last write to a variable whose values the allocation holds, or 0. It decodes no allocation.
  uint64_t written_at(const state::AllocView& alloc);
  // The ids of the variables whose values the allocations so far hold.
  std::set<std::string> variables() const;

 private:
  const std::vector<HeldRead>& reads_of(const state::AllocView& alloc);

  const state::Snapshot& snapshot_;
  std::map<const void*, std::vector<HeldRead>> by_version_;  // by JobSpecView::identity()
};

}  // namespace steppe::secrets
