#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/acl.pb.h"
#include "init/base/clock.h"
#include "init/base/result.h"

// The rules of logins: what an auth method takes, and what binding rules make of it. Pure.
namespace steppe::acl {

// A duration field of acl.proto: JSON's null, "1h" or nanoseconds. Empty is zero.
Result<Duration> read_duration(std::string_view json);
std::string duration_json(Duration duration);

// Letters, digits and hyphens, up to 128: policies, roles and auth methods.
bool is_plain_name(std::string_view name);
// Says what is wrong with a name that is not plain.
std::string invalid_name(std::string_view name);

// Fills in the defaults, and gives what is wrong with it. Its tokens may last from `shortest` to `longest`.
std::vector<std::string> check_auth_method(schema::ACLAuthMethod& method, Duration shortest, Duration longest);
std::vector<std::string> check_binding_rule(const schema::ACLBindingRule& rule);

// Times, issuer and audience of claims whose signature is good. kDenied says which does not hold.
Result<> check_claims(const schema::Value& claims, const schema::ACLAuthConfig& config, WallTime now);
// Whether the claim is that text, or a list with it.
bool claim_names(const schema::Value& claim, const std::string& text);
// The claims that the method names, by name or JSON pointer, under the names that it gives them.
Result<schema::ACLClaims> map_claims(const schema::Value& claims, const schema::ACLAuthConfig& config);

// An empty selector takes all; one that cannot be judged, none.
bool selects(const schema::ACLBindingRule& rule, const schema::ACLClaims& claims);
// Replaces each ${NAME}; kInvalid for a name that `values` lacks. What is put in is not looked at again.
Result<std::string> fill_in(std::string_view text, const std::map<std::string, std::string>& values);

}  // namespace steppe::acl
