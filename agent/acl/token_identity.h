#pragma once

#include <map>
#include <memory>
#include <string>

#include "agent/acl/rule_set.h"
#include "agent/endpoint/identity.h"

namespace steppe::schema {
class ACLGrant;
}

namespace steppe::acl {

class DenialLog;

// Says whether a task may read this variable of its namespace without a policy.
bool is_own_variable(const endpoint::Workload& task, std::string_view path);

using IdentityPtr = std::shared_ptr<const endpoint::Identity>;

// Makes identities of what servers say of tokens. Tokens with the same policies share one RuleSet. One thread.
class Compiler {
 public:
  // kInvalid when a policy does not parse, as one of a newer version may: passing over it could pass over a `deny`.
  Result<IdentityPtr> compile(const schema::ACLGrant& grant, std::shared_ptr<DenialLog> denials = nullptr);

 private:
  std::map<std::string, std::shared_ptr<const RuleSet>> compiled_;  // by the digest of the texts
  size_t bytes_ = 0;  // of those texts
};

}  // namespace steppe::acl
