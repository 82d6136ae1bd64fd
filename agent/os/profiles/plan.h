#pragma once

#include <string>
#include <vector>

#include "agent/endpoint/failure.h"
#include "agent/os/profiles/library.h"
#include "init/base/clock.h"

// Works out an operator's change of a profile: the rows to write, and what it does to each machine. Pure.
namespace steppe::profiles {

inline constexpr size_t kMostProfiles = 200;
inline constexpr int kVersionsKept = 10;

struct Planning {
  state::Snapshot snapshot;
  Library library;
  WallTime now;
  std::string settings_id;  // is random, for settings that no version has yet
  bool grants_pools = false;  // The cluster has its own authority.
};

struct Plan {
  schema::Profile profile;  // as it is to be stored
  std::string text;  // of its new version; empty: it gets none
  std::vector<int64_t> dropped;  // versions
  schema::ProfilePlanReply reply;
};

// 400 names file and line. The text of the target makes no new version, but lets its failed machines try again.
endpoint::Outcome<Plan> plan_apply(Planning& planning, hcl::Source source);
// Makes a new version with the text of an older one, which may take machines back to an older image.
endpoint::Outcome<Plan> plan_revert(Planning& planning, const std::string& name, int64_t version);
endpoint::Outcome<Plan> plan_delete(Planning& planning, const std::string& name);

endpoint::Failure no_such_profile(std::string_view name);

}  // namespace steppe::profiles
