#pragma once

#include <string_view>
#include <vector>

#include "agent/acl/rule_set.h"
#include "agent/endpoint/identity.h"
#include "agent/schema/acl.pb.h"
#include "agent/state/snapshot.h"

// What a grant leaves out. A job's text is written by its team, so granting it must not hand that team more. Pure.
namespace steppe::rights {

// Says whether the right reaches beyond a job's namespace: into another, to the nodes or the cluster, or to all keys.
// Reading the state of the cluster does not count.
bool is_wide(const endpoint::Right& right, std::string_view space);
// Keys have no namespace of their own, so a management token grants one to any job, although that is wide.
bool is_single_key(const endpoint::Right& right);

// The rules of a token that is no management token.
class TeamRules {
 public:
  explicit TeamRules(std::vector<acl::Rule> rules);
  // One without an accessor, such as a task's identity, has none.
  static TeamRules of_token(const state::Snapshot& snapshot, std::string_view accessor);

  // Says whether the token itself has all that a policy from TaskRules::policy_for() gives.
  bool covers(const schema::ACLPolicy& policy) const;

 private:
  bool covers(const acl::Rule& given) const;

  std::vector<acl::Rule> rules_;
  acl::RuleSet set_;
};

}  // namespace steppe::rights
