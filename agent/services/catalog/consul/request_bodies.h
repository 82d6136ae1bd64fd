#pragma once

#include <string_view>
#include <vector>

#include "agent/schema/sessions.pb.h"
#include "agent/services/catalog/consul/check_definition.h"

// The JSON bodies of Consul's API, with its defaults filled in. Pure.
namespace steppe::consul {

struct Registration {
  schema::ServiceInstance service;  // without checks
  std::vector<CheckDefinition> checks;
};

Result<Registration> parse_registration(std::string_view json);  // /v1/agent/service/register
Result<CheckDefinition> parse_check(std::string_view json);  // /v1/agent/check/register
// The servers validate what these two return.
Result<schema::KvSession> parse_session(std::string_view json, const schema::ConsulNode& self);  // /v1/session/create
Result<schema::KvTransactRequest> parse_transaction(std::string_view json);  // /v1/txn

}  // namespace steppe::consul
