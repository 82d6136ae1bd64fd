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

using IdentityPtr = std::shared_ptr<const endpoint::Identity>;

// Makes identities of what servers say of tokens. Tokens with the same policies share one RuleSet. One thread.
class Compiler {
 public:
  // kInvalid when a policy does not parse, as one of a newer version may: passing over it could pass over a `deny`.
  Result<IdentityPtr> compile(const schema::ACLGrant& grant);

 private:
  std::map<std::string, std::shared_ptr<const RuleSet>> compiled_;  // by the digest of the texts
  size_t bytes_ = 0;  // of those texts
};

}  // namespace steppe::acl
