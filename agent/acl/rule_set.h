#pragma once

#include <array>
#include <string_view>
#include <vector>

#include "agent/acl/policy.h"

namespace steppe::acl {

// The rules of all policies of one token. Rules of one name add up, and `deny` in any of them takes all away. Of different
// names that match, one alone counts: the name itself, else the pattern with the most characters beside `*`; among equally
// close patterns one that denies, else the last in byte order. The order of policies and of blocks means nothing.
// Immutable.
class RuleSet {
 public:
  explicit RuleSet(const std::vector<Rule>& rules);

  // Those of the rule that counts: kDeny alone where it denies, none without one.
  Rights rights(Area area, std::string_view name, std::string_view path = {}) const;
  // Those that any rule of the area gives.
  Rights anywhere(Area area) const { return areas_[static_cast<size_t>(area)].any; }

 private:
  struct OfArea {
    std::vector<Rule> exact;  // by name and path
    std::vector<Rule> patterns;  // the first that matches counts
    Rights any = 0;
  };
  std::array<OfArea, static_cast<size_t>(Area::kCluster) + 1> areas_;
};

// `*` is any run of bytes; nothing else is special.
bool matches_pattern(std::string_view pattern, std::string_view text);

}  // namespace steppe::acl
