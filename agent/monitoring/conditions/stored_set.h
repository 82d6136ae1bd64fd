#pragma once

#include <set>
#include <string>
#include <string_view>

#include "agent/monitoring/conditions/findings.h"
#include "agent/server/core/core.h"
#include "agent/state/tables/item_table.h"

namespace steppe::conditions {

// A set of conditions in the item table, for the next leader: the rows of a kind whose ids begin with a prefix.
struct StoredSet {
  const state::ItemTable<schema::Condition>& table;
  std::string prefix;
};

ConditionMap load_set(const state::Snapshot& snapshot, const StoredSet& set);

// Adds and erases rows until they have the ids of `wanted`, which may change meanwhile. A row is never rewritten.
io::Task<endpoint::Outcome<>> store_set(server::Core& core, StoredSet set, const ConditionMap& wanted);
// Does the same for these ids only.
io::Task<endpoint::Outcome<>> store_some(server::Core& core, StoredSet set, const ConditionMap& wanted,
                                         const std::set<std::string>& ids);

// Removes task and check output, which may contain secrets.
schema::Condition without_output(schema::Condition condition);

}  // namespace steppe::conditions
