#pragma once

#include <string_view>
#include <vector>

#include "agent/acl/policy.h"

namespace steppe::schema {
class ACLPolicy;
}

// A policy may be written before its namespace exists, and outlasts it. It must not pass to the next namespace of that
// name. So the deletion notes the name in each policy that has it, and writing the policy again clears the note.
// Patterns such as "team-*" are meant for any namespace, and stay. Pure.
namespace steppe::acl {

// Tells whether the policy gives rights in a namespace of just this name, or is attached to its jobs.
bool names_namespace(const schema::ACLPolicy& policy, std::string_view space);

// The rules stay without their rights, so that they still deny, and still hide the patterns that are less close.
void end_rights_in(std::string_view space, std::vector<Rule>& rules);

// Empty for a policy that does not parse.
std::vector<Rule> rules_in_force(const schema::ACLPolicy& policy);

// Tells whether its JobACL names a namespace that has not been deleted since.
bool is_attached(const schema::ACLPolicy& policy);

}  // namespace steppe::acl
