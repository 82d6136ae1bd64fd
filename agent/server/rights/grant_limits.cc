#include "agent/server/rights/grant_limits.h"

#include <algorithm>

#include "agent/acl/deleted_namespaces.h"
#include "agent/server/access/acl_records.h"
#include "agent/state/tables/tables.h"

namespace steppe::rights {
namespace {

// These are held in a namespace, and give control of a node.
constexpr std::string_view kNodeCapabilities[] = {"alloc-node-exec", "csi-register-plugin", "host-volume-register"};

// Says whether the pattern may match some of the paths that begin with `prefix`.
bool may_overlap(std::string_view pattern, std::string_view prefix) {
  const std::string_view head = pattern.substr(0, pattern.find('*'));
  return head.starts_with(prefix) || (head != pattern && prefix.starts_with(head));
}

}  // namespace

bool is_wide(const endpoint::Right& right, std::string_view space) {
  const std::string& name = right.name;
  if (right.kind == endpoint::Right::Kind::kCapability && name.contains(':'))
    return !name.ends_with(":read") && !name.ends_with(":list");
  if (right.space != space) return true;
  if (right.kind == endpoint::Right::Kind::kCapability) return std::ranges::contains(kNodeCapabilities, name);

  const auto includes = [&](std::string_view all) {
    return right.kind == endpoint::Right::Kind::kPrefix && all.starts_with(name);
  };
  return name.starts_with("nomad/nodes/") || includes("nomad/nodes/") || (space == "default" && includes("kv:"));
}

bool is_single_key(const endpoint::Right& right) {
  return right.kind == endpoint::Right::Kind::kVariable && right.space == "default" && right.name.starts_with("kv:");
}

TeamRules::TeamRules(std::vector<acl::Rule> rules) : rules_(std::move(rules)), set_(rules_) {}

TeamRules TeamRules::of_token(const state::Snapshot& snapshot, std::string_view accessor) {
  std::vector<acl::Rule> rules;
  const auto token = tables::kAclTokens.find(snapshot, accessor);
  if (!token) return TeamRules(std::move(rules));

  for (const std::string& name : server::policies_of_token(snapshot, *token)) {
    if (const auto policy = tables::kAclPolicies.find(snapshot, name))
      std::ranges::move(acl::rules_in_force(*policy), std::back_inserter(rules));
  }
  return TeamRules(std::move(rules));
}

bool TeamRules::covers(const schema::ACLPolicy& policy) const {
  const Result<std::vector<acl::Rule>> given = acl::parse_policy(policy.rules());
  return given.ok() && std::ranges::all_of(*given, [this](const acl::Rule& rule) { return covers(rule); });
}

bool TeamRules::covers(const acl::Rule& given) const {
  const auto holds = [&](std::string_view path) {
    return (set_.rights(given.area, given.name, path) & given.rights) == given.rights;
  };
  if (!holds(given.path)) return false;
  if (!given.path.ends_with('*')) return true;

  // A closer rule may take a part of the prefix away.
  const std::string_view prefix = std::string_view(given.path).substr(0, given.path.size() - 1);
  return std::ranges::all_of(rules_, [&](const acl::Rule& own) {
    const bool decides_a_part = own.area == given.area && acl::matches_pattern(own.name, given.name) &&
                                !acl::matches_pattern(own.path, given.path) && may_overlap(own.path, prefix);
    return !decides_a_part || holds(own.path);
  });
}

}  // namespace steppe::rights
