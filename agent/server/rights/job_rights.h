#pragma once

#include <optional>
#include <set>
#include <string>

#include "agent/schema/rights.pb.h"
#include "agent/server/rights/grant_limits.h"
#include "agent/server/rights/task_rules.h"

namespace steppe::rights {

enum class Acls : uint8_t { kOff, kOn };

// A connection from one Connect service to another. The names are in lower case.
struct ServiceCall {
  std::string source, destination;
  friend auto operator<=>(const ServiceCall&, const ServiceCall&) = default;
};

std::set<ServiceCall> upstreams_of(const schema::Job& job);
// A call counts as denied only if an intention names both of its ends.
Standing standing_of(const state::Snapshot& snapshot, const ServiceCall& call, Acls acls);
std::string describe(const ServiceCall& call);

struct GrantScope {
  bool wide = false;  // Also what is_wide() is granted.
  std::optional<TeamRules> team = {};  // The maker's rules, unless it has a management token.
};

// Returns what the job's text uses and may not, and the least that allows it. What its tasks have asked for at run time
// is left out, since a task that was broken into could ask for anything. Any thread.
schema::JobRightsReply missing_rights(const state::Snapshot& snapshot, const schema::Job& job, Acls acls,
                                      const GrantScope& scope = {});
// Returns the same as warnings of `job plan` and `job run`.
std::vector<std::string> warnings_of(const schema::Job& job, const schema::JobRightsReply& rights);

}  // namespace steppe::rights
