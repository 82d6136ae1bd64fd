#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/model/compose_secrets/given_values.h"
#include "init/base/result.h"

// All versions of a service read one variable. An item that a version reads is never overwritten: a changed value gets
// a new item, such as PASSWORD__2. The names count changes, and tell nothing about the values. Pure.
namespace steppe::compose {

using ItemNames = std::set<std::string>;
using Items = std::map<std::string, std::string>;

// Returns the items that a translated task reads. The text may be in any encoding that leaves strings as they are.
ItemNames items_read_by(std::string_view task);

struct ItemUse {
  ItemNames needed;  // by versions that run or are the stable one
  std::vector<ItemNames> history;  // by each version that can be reverted to, the newest first
};

struct VariablePlan {
  std::map<std::string, std::string> names;  // the item that has each wanted value
  Items items;  // what to store
  std::vector<std::string> kept;  // the wanted names that keep a value which was set directly
  model::GivenValues given;  // to store with the items
};

// The history is kept as far as it fits into a variable. kInvalid if the wanted and the needed items do not fit.
Result<VariablePlan> plan_variable(const Items& wanted, const Items& stored, const ItemUse& use);

// Sets an item. That includes NAME__2 and so on, of which any version may read another. `given` has the names in the
// project's files, and is empty for a variable of no project.
void set_for_all_versions(Items& stored, const ItemNames& given, const std::string& name, const std::string& value);

// Returns the values that somebody has set in the cluster, of the names for which the files have given no new one since.
Items direct_values(const Items& from_files, const schema::Variable& stored);

// Like plan_variable(), but the direct values stay.
Result<VariablePlan> plan_keeping_direct_values(const Items& from_files, const schema::Variable& stored,
                                                const ItemUse& use);

}  // namespace steppe::compose
