#include "agent/acl/deleted_namespaces.h"

#include <algorithm>

#include "agent/schema/acl.pb.h"
#include "init/base/or_default.h"

namespace steppe::acl {
namespace {

bool is_rule_for(const Rule& rule, std::string_view space) {
  return (rule.area == Area::kNamespace || rule.area == Area::kVariable) && rule.name == space;
}

}  // namespace

bool names_namespace(const schema::ACLPolicy& policy, std::string_view space) {
  if (is_attached(policy) && policy.job().namespace_() == space) return true;

  const auto gives = [&](const Rule& rule) { return is_rule_for(rule, space) && (rule.rights & ~kDeny) != 0; };
  return std::ranges::any_of(rules_in_force(policy), gives);
}

void end_rights_in(std::string_view space, std::vector<Rule>& rules) {
  for (Rule& rule : rules) {
    if (is_rule_for(rule, space)) rule.rights &= kDeny;
  }
}

std::vector<Rule> rules_in_force(const schema::ACLPolicy& policy) {
  std::vector<Rule> rules = or_default(parse_policy(policy.rules()));
  for (const std::string& space : policy.deleted_namespaces()) end_rights_in(space, rules);
  return rules;
}

bool is_attached(const schema::ACLPolicy& policy) {
  const std::string& space = policy.job().namespace_();
  return !space.empty() && !std::ranges::contains(policy.deleted_namespaces(), space);
}

}  // namespace steppe::acl
