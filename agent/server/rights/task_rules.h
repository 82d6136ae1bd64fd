#pragma once

#include <span>
#include <string>
#include <vector>

#include "agent/acl/rule_set.h"
#include "agent/endpoint/identity.h"
#include "agent/schema/acl.pb.h"
#include "agent/state/snapshot.h"

namespace steppe::rights {

enum class Standing : uint8_t {
  kHeld,
  kMissing,
  kDenied,  // The owner has denied it by a rule, which is never overridden.
  kUnnamable,  // No rule can allow just this.
};

// Returns the policies that are attached to the job, a part of it, or its namespace, and those of its team's grants.
std::vector<schema::ACLPolicy> policies_of_job(const state::Snapshot& snapshot, std::string_view space,
                                               std::string_view job_id);

// Judges rights by the policies of one task, and writes the policy that adds some. Pure.
class TaskRules {
 public:
  TaskRules(std::span<const schema::ACLPolicy> of_job, endpoint::Workload task);

  Standing standing(const endpoint::Right& right) const;

  // Allows `missing` to this task alone. Its name follows from its content, so it never replaces another policy.
  schema::ACLPolicy policy_for(std::span<const endpoint::Right> missing) const;

 private:
  acl::Rights shadowed_by(acl::Area area, const std::string& space, const std::string& path) const;

  endpoint::Workload task_;
  std::vector<acl::Rule> rules_;
  acl::RuleSet set_;
};

// Returns "read the key app/level", to follow "may not".
std::string describe(const endpoint::Right& right);
// Returns the rules of a policy from policy_for() as the input of a command.
std::string rules_in_one_line(const schema::ACLPolicy& policy);

}  // namespace steppe::rights
