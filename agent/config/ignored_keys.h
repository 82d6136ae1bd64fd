#pragma once

#include <span>
#include <string_view>

// Why keys of Nomad's configuration have no effect here. The manual's table is made from this one.
namespace steppe::config {

struct IgnoredKeys {
  std::string_view paths;  // separated by spaces; `*` is any text. A key that is acted_on() is in no row
  std::string_view reason;
  bool warns = true;  // false: the key can have no meaning here, so nobody need be told
};

std::span<const IgnoredKeys> ignored_keys();

// The first row that has the key; null for a key that is not described, such as one of an unknown plugin.
const IgnoredKeys* why_ignored(std::string_view path);

}  // namespace steppe::config
