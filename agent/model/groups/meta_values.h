#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/base/text.h"

// Reads the meta of a job, a group or a task. The views point into the owner.
namespace steppe::model {

// Empty if the key is absent.
template <class Owner>
std::string_view meta_value(const Owner& owner, const char* key) {
  if (owner.meta().empty()) return {};

  const auto found = owner.meta().find(key);
  return found == owner.meta().end() ? std::string_view() : trim(found->second);
}

// The entries between commas, without empty ones.
template <class Owner>
std::vector<std::string_view> meta_list(const Owner& owner, const char* key) {
  std::vector<std::string_view> entries;
  for (const std::string_view entry : split(meta_value(owner, key), ',')) {
    if (!trim(entry).empty()) entries.push_back(trim(entry));
  }
  return entries;
}

}  // namespace steppe::model
