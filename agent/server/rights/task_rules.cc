#include "agent/server/rights/task_rules.h"

#include <algorithm>
#include <cctype>
#include <format>
#include <map>
#include <utility>

#include "agent/acl/deleted_namespaces.h"
#include "agent/acl/token_identity.h"
#include "agent/endpoint/denial.h"
#include "agent/schema/rights.pb.h"
#include "agent/server/access/acl_records.h"
#include "agent/state/tables/tables.h"
#include "init/base/bytes.h"
#include "init/base/or_default.h"
#include "init/base/text.h"

namespace steppe::rights {
namespace {

using acl::Area;
using endpoint::Capability;
using endpoint::Right;
using endpoint::VariableAccess;

constexpr std::string_view kAccessWords[] = {"list", "read", "write", "destroy"};  // by VariableAccess

bool is_letter_or_digit(char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0; }

std::vector<acl::Rule> rules_of(std::span<const schema::ACLPolicy> policies, const endpoint::Workload& task) {
  std::vector<acl::Rule> rules;
  for (const schema::ACLPolicy& policy : policies) {
    const schema::ACLJobLink& link = policy.job();
    if ((!link.group().empty() && link.group() != task.group) || (!link.task().empty() && link.task() != task.task))
      continue;
    std::ranges::move(acl::rules_in_force(policy), std::back_inserter(rules));
  }
  return rules;
}

// One that only a newer release knows is taken for the strongest.
Capability capability_named(std::string_view name) {
  auto capability = Capability{};
  while (capability != Capability::kManagement && capability_name(capability) != name)
    capability = static_cast<Capability>(std::to_underlying(capability) + 1);
  return capability;
}

std::string pattern_of(const Right& right) {
  return right.kind == Right::Kind::kPrefix ? right.name + "*" : right.name;
}

// A job chooses these names. None may widen the rule, or end the string or the command that it stands in.
bool can_be_named(const Right& right) {
  const auto is_special = [](unsigned char c) {
    return c < ' ' || c == 0x7f || std::string_view("*\"\\`{").contains(static_cast<char>(c));
  };
  const auto of_namespace = [](char c) { return is_letter_or_digit(c) || c == '-'; };
  const bool lists_all =
      right.space == "*" && (right.kind == Right::Kind::kCapability || right.access == VariableAccess::kList);
  return std::ranges::none_of(right.name, is_special) && !right.name.starts_with('/') && is_utf8(right.name) &&
         right.space.size() <= 128 && (lists_all || std::ranges::all_of(right.space, of_namespace));
}

std::string capabilities_line(Area area, acl::Rights rights) {
  if (area == Area::kVariable && (rights & acl::rights_of(VariableAccess::kRead)) != 0)
    rights &= ~acl::rights_of(VariableAccess::kList);

  std::vector<std::string> words;
  const size_t count =
      area == Area::kVariable ? std::size(kAccessWords) : size_t{std::to_underlying(Capability::kLastNamespaced)} + 1;
  for (size_t bit = 0; bit < count; ++bit) {
    if ((rights & acl::rights_of(bit)) == 0) continue;
    words.push_back(std::format(
        "\"{}\"", area == Area::kVariable ? kAccessWords[bit] : capability_name(static_cast<Capability>(bit))));
  }
  return std::format("capabilities = [{}]", join(words, ", "));
}

std::string policy_name(const schema::ACLPolicy& policy) {
  std::string job = policy.job().job_id().substr(0, 40);
  std::ranges::replace_if(job, std::not_fn(is_letter_or_digit), '-');

  const std::string digest = or_default(unbase64_url(endpoint::token_digest(policy.SerializeAsString())));
  return std::format("job-{}-{:.16}", job, hex(as_bytes(digest)));
}

}  // namespace

std::vector<schema::ACLPolicy> policies_of_job(const state::Snapshot& snapshot, std::string_view space,
                                               std::string_view job_id) {
  std::vector<schema::ACLPolicy> policies;
  tables::kAclPolicies.each(snapshot, "", [&](const state::ItemView&, schema::ACLPolicy& policy) {
    const schema::ACLJobLink& link = policy.job();
    if (acl::is_attached(policy) && link.namespace_() == space && (link.job_id().empty() || link.job_id() == job_id))
      policies.push_back(std::move(policy));
  });

  const auto granted = tables::kJobGrants.find_or_new(snapshot, std::format("{}/{}", space, job_id));
  for (const schema::JobGrant& grant : granted.row.grants()) policies.push_back(grant.policy());
  return policies;
}

TaskRules::TaskRules(std::span<const schema::ACLPolicy> of_job, endpoint::Workload task)
    : task_(std::move(task)), rules_(rules_of(of_job, task_)), set_(rules_) {}

// A pattern that is taken as a text is matched by just those rules that cover all of it.
Standing TaskRules::standing(const Right& right) const {
  acl::Rights held = 0, wanted = acl::rights_of(right.access);
  if (right.kind == Right::Kind::kCapability) {
    const Capability capability = capability_named(right.name);
    if (capability >= Capability::kAnyToken) return Standing::kUnnamable;

    wanted = acl::rights_of(capability);
    held = namespaced(capability) ? set_.rights(Area::kNamespace, right.space)
                                  : set_.rights(Area::kCluster, right.name.substr(0, right.name.find(':'))) |
                                        set_.anywhere(Area::kNodePool);
    if (right.space == "*") held |= set_.anywhere(Area::kNamespace);
  } else {
    held = set_.rights(Area::kVariable, right.space, pattern_of(right));
    if (right.space == task_.space && acl::is_own_variable(task_, pattern_of(right)))
      held |= acl::rights_of(VariableAccess::kRead, VariableAccess::kList);
  }

  if ((held & acl::kDeny) != 0) return Standing::kDenied;
  if ((held & wanted) != 0) return Standing::kHeld;
  return can_be_named(right) ? Standing::kMissing : Standing::kUnnamable;
}

// Only the closest rule counts, so a new one has to repeat what a wider one gave there.
acl::Rights TaskRules::shadowed_by(Area area, const std::string& space, const std::string& path) const {
  const acl::Rights held = set_.rights(area, space, path) & ~(acl::kDeny | acl::kOtherRight);
  const auto is_same = [&](const acl::Rule& rule) {
    return rule.area == area && rule.name == space && rule.path == path;
  };
  return held == 0 || std::ranges::any_of(rules_, is_same) ? 0 : held;
}

schema::ACLPolicy TaskRules::policy_for(std::span<const Right> missing) const {
  struct Block {
    acl::Rights capabilities = 0;
    std::map<std::string, acl::Rights> paths;
  };
  std::map<std::string, Block> namespaces;
  std::string text;
  for (const Right& right : missing) {
    if (right.kind != Right::Kind::kCapability)
      namespaces[right.space].paths[pattern_of(right)] |= acl::rights_of(right.access);
    else if (right.name.contains(':')) text += endpoint::lack_of({capability_named(right.name)}).rule + "\n";
    else namespaces[right.space].capabilities |= acl::rights_of(capability_named(right.name));
  }

  for (const auto& [space, block] : namespaces) {
    text += std::format("namespace \"{}\" {{\n", space);
    if (const acl::Rights rights = block.capabilities | shadowed_by(Area::kNamespace, space, ""); rights != 0)
      text += std::format("  {}\n", capabilities_line(Area::kNamespace, rights));

    std::string paths;
    for (const auto& [path, rights] : block.paths) {
      paths += std::format("    path \"{}\" {{ {} }}\n", path,
                           capabilities_line(Area::kVariable, rights | shadowed_by(Area::kVariable, space, path)));
    }
    text += paths.empty() ? "}\n" : std::format("  variables {{\n{}  }}\n}}\n", paths);
  }

  schema::ACLPolicy policy;
  policy.set_rules(std::move(text));
  policy.mutable_job()->set_namespace_(task_.space);
  policy.mutable_job()->set_job_id(task_.job_id);
  policy.mutable_job()->set_group(task_.group);
  policy.mutable_job()->set_task(task_.task);
  policy.set_name(policy_name(policy));
  return policy;
}

std::string describe(const Right& right) {
  const std::string where = right.space.empty() || right.space == "default" ? "" : " in namespace " + right.space;
  if (right.kind == Right::Kind::kCapability) return to_utf8(std::format("use the capability {}{}", right.name, where));

  const std::string_view verb = kAccessWords[std::to_underlying(right.access)];
  if (right.name == "session:") return std::format("{} sessions", verb);

  const bool is_key = right.name.starts_with("kv:");
  return to_utf8(std::format("{} the {}{} {}{}", verb, is_key ? "key" : "variable",
                             right.kind == Right::Kind::kPrefix ? "s" : "", pattern_of(right).substr(is_key ? 3 : 0),
                             where));
}

std::string rules_in_one_line(const schema::ACLPolicy& policy) {
  std::vector<std::string> lines;
  for (const std::string_view line : split(trim(policy.rules()), '\n')) lines.emplace_back(trim(line));
  return join(lines, " ");
}

}  // namespace steppe::rights
