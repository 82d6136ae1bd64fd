#include "agent/acl/rule_set.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

namespace steppe::acl {
namespace {

using Subject = std::pair<std::string_view, std::string_view>;
Subject subject_of(const Rule& rule) { return {rule.name, rule.path}; }

size_t stars_of(const Rule& rule) {
  return static_cast<size_t>(std::ranges::count(rule.name, '*') + std::ranges::count(rule.path, '*'));
}

std::tuple<size_t, bool, Subject> precedence_of(const Rule& rule) {
  return {rule.name.size() + rule.path.size() - stars_of(rule), rule.rights == kDeny, subject_of(rule)};
}

}  // namespace

bool matches_pattern(std::string_view pattern, std::string_view text) {
  size_t star = pattern.find('*');
  if (star == std::string_view::npos) return pattern == text;
  if (!text.starts_with(pattern.substr(0, star))) return false;
  text.remove_prefix(star);
  // Each piece between two stars at its first place: that leaves the most for the rest.
  while (true) {
    pattern.remove_prefix(star + 1);
    star = pattern.find('*');
    if (star == std::string_view::npos) return text.ends_with(pattern);
    const size_t at = text.find(pattern.substr(0, star));
    if (at == std::string_view::npos) return false;
    text.remove_prefix(at + star);
  }
}

RuleSet::RuleSet(const std::vector<Rule>& rules) {
  std::map<std::pair<Area, Subject>, Rights> merged;
  for (const Rule& rule : rules) merged[{rule.area, subject_of(rule)}] |= rule.rights;
  for (const auto& [key, rights] : merged) {
    const auto& [area, subject] = key;
    Rule rule{area, std::string(subject.first), std::string(subject.second), (rights & kDeny) != 0 ? kDeny : rights};
    OfArea& into = areas_[static_cast<size_t>(area)];
    into.any |= rule.rights & ~kDeny;
    (stars_of(rule) == 0 ? into.exact : into.patterns).push_back(std::move(rule));
  }
  for (OfArea& area : areas_) std::ranges::sort(area.patterns, std::ranges::greater(), precedence_of);
}

Rights RuleSet::rights(Area area, std::string_view name, std::string_view path) const {
  const OfArea& rules = areas_[static_cast<size_t>(area)];
  const Subject wanted{name, path};
  const auto exact = std::ranges::lower_bound(rules.exact, wanted, {}, subject_of);
  if (exact != rules.exact.end() && subject_of(*exact) == wanted) return exact->rights;
  for (const Rule& rule : rules.patterns) {
    if (matches_pattern(rule.name, name) && matches_pattern(rule.path, path)) return rule.rights;
  }
  return 0;
}

}  // namespace steppe::acl
