#include "agent/fleets/rules.h"

#include <algorithm>
#include <vector>

#include "agent/fleets/selector.h"

namespace steppe::fleets {
namespace {

int rank_of(const schema::VersionRule& rule) {
  if (selects_all(rule.selector())) return 2;
  return rule.hold() ? 0 : 1;
}

}  // namespace

void set_rule(schema::JobReleases& releases, const schema::VersionRule& rule) {
  const bool releases_to_all = !rule.hold() && selects_all(rule.selector());
  std::vector<schema::VersionRule> rules;
  if (!releases_to_all || rule.has_version()) rules.push_back(rule);

  for (const schema::VersionRule& other : releases.rules()) {
    const bool is_overtaken = releases_to_all && !other.hold() && other.has_version();
    if (!is_overtaken && !same_selector(other.selector(), rule.selector())) rules.push_back(other);
  }

  std::ranges::stable_sort(rules, {}, rank_of);
  releases.mutable_rules()->Assign(rules.begin(), rules.end());
}

bool is_gated(const schema::JobReleases& releases) {
  return std::ranges::any_of(releases.rules(), [](const schema::VersionRule& rule) {
    return rule.has_version() && (!rule.hold() || selects_all(rule.selector()));
  });
}

std::optional<uint64_t> version_for_all(const schema::JobReleases& releases) {
  const auto is_for_all = [](const schema::VersionRule& rule) { return selects_all(rule.selector()); };
  const auto rule = std::ranges::find_if(releases.rules(), is_for_all);
  return rule != releases.rules().end() && rule->has_version() ? std::optional(rule->version()) : std::nullopt;
}

bool remove_rule(schema::JobReleases& releases, const schema::NodeSelector& selector) {
  auto& rules = *releases.mutable_rules();
  const auto found = std::ranges::find_if(
      rules, [&](const schema::VersionRule& rule) { return same_selector(rule.selector(), selector); });
  if (found == rules.end()) return false;

  rules.erase(found);
  return true;
}

}  // namespace steppe::fleets
