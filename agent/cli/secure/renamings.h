#pragma once

#include <string>
#include <utility>
#include <vector>

#include "agent/lib/name_list/name_list.h"
#include "agent/schema/enrollment.pb.h"

namespace steppe::cli {

struct Renamings {
  // In an order in which each name is free when it is given.
  std::vector<std::pair<const schema::ClusterMember*, std::string>> changes;
  std::vector<const NamedDevice*> unknown;  // may not have joined yet
};

// Matches each row with a member by its serial number, a MAC address, its name or its id. Both arguments outlive the
// result. The error names a row that fits several members, or a name that another member keeps.
Result<Renamings> plan_renamings(const std::vector<NamedDevice>& devices,
                                 const schema::ClusterMemberListReply& members);

}  // namespace steppe::cli
