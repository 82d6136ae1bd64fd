#include "agent/http/required_rights.h"

#include <algorithm>

#include "agent/endpoint/route.h"
#include "agent/lib/http_message/message.h"
#include "agent/lib/url/percent_encoding.h"

namespace steppe::http {

RequiredRights required_rights(std::string_view method, std::string_view path) {
  using Scope = RequiredRights::Scope;
  const endpoint::Verb verb = endpoint::parse_verb(method).value_or(endpoint::Verb::kGet);
  const endpoint::RouteMatch match = endpoint::match_route(verb, percent_decode(path).value_or(""));
  if (match.route == nullptr) return {};
  if (match.route->method == endpoint::Method::kConditionList) return {{"read-job", "node:read", "operator:read"}};

  const auto variable = std::ranges::find(match.parameters, "variable_path", &endpoint::Parameter::name);
  if (variable != match.parameters.end()) {
    const char* change = verb == endpoint::Verb::kDelete ? "destroy" : "write";
    return {{verb == endpoint::Verb::kGet ? "read" : change}, Scope::kRequestNamespace, variable->value};
  }

  const endpoint::Row& row = endpoint::row(match.route->method);
  RequiredRights out;
  for (unsigned number = 0; number < static_cast<unsigned>(endpoint::Capability::kCount); ++number) {
    const auto capability = static_cast<endpoint::Capability>(number);
    if (!row.any_of.has(capability) || capability == endpoint::Capability::kNodeSelf) continue;

    out.any_of.emplace_back(capability_name(capability));
    if (namespaced(capability))
      out.scope = row.source == endpoint::NamespaceSource::kObject ? Scope::kObjectNamespace : Scope::kRequestNamespace;
  }
  return out;
}

}  // namespace steppe::http
