#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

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
};

// The history is kept as far as it fits into a variable. kInvalid if the wanted and the needed items do not fit.
Result<VariablePlan> plan_variable(const Items& wanted, const Items& stored, const ItemUse& use);

}  // namespace steppe::compose
