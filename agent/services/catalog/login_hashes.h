#pragma once

#include <string>
#include <string_view>

#include "agent/endpoint/identity.h"
#include "agent/schema/services.pb.h"

// Any task may list the services of all namespaces, and a route's tags hold the password hashes of its login. Pure.
namespace steppe::catalog {

// Without the ingress, the tags are for another proxy, which needs them.
inline bool hides_hashes(const schema::NameRules& rules) {
  return rules.ports().closes_label_ports() && rules.ports().has_ingress();
}

bool may_read_hashes(const endpoint::Identity& who, std::string_view space);

bool is_login_tag(std::string_view tag);
// Leaves a valid login that no password opens. A proxy that found the tag missing or broken would drop that router, and
// a shorter one might serve its requests.
void hide_hashes(google::protobuf::RepeatedPtrField<std::string>& tags);

}  // namespace steppe::catalog
