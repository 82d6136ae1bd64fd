#pragma once

#include <set>
#include <string>
#include <vector>

#include "agent/model/standby/standby_policy.h"
#include "agent/volumes/homes.h"

// Finds the homes of a data set (data_set.h), and what they ask for together. Pure, and for any thread.
namespace steppe::volumes {

struct SetMembers {
  std::vector<schema::Home> homes;  // sorted by name
  std::set<std::string> whole_jobs;  // whose groups stay together
};
// `own` may be without copies.
SetMembers members_with(const state::Snapshot& snapshot, const schema::Home& own);

// The shortest interval, pause and loss count, and the longest lease.
model::StandbyPolicy common_policy(const state::Snapshot& snapshot, const std::vector<schema::Home>& homes);

}  // namespace steppe::volumes
