#include "agent/cli/core/denial.h"

#include <algorithm>
#include <format>

#include "agent/cli/core/advice.h"
#include "agent/cli/core/command.h"
#include "agent/endpoint/route.h"
#include "agent/schema/value.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

using endpoint::Capability;

// `rights` is the answer of /v1/acl/rights.
bool holds_right(const schema::Value& rights, const std::string& list, std::string_view name) {
  const auto& lists = rights.object().fields();
  return lists.contains(list) && std::ranges::contains(lists.at(list).list().items(), name, &schema::Value::text);
}

std::string lacking_capability(const endpoint::Row& row, const schema::Value& rights, const std::string& space) {
  std::vector<std::string> names;
  bool in_namespace = false;
  for (unsigned number = 0; number < static_cast<unsigned>(Capability::kCount); ++number) {
    const auto capability = static_cast<Capability>(number);
    if (!row.any_of.has(capability) || capability == Capability::kNodeSelf) continue;
    if (holds_right(rights, "Capabilities", capability_name(capability))) return {};

    names.emplace_back(capability_name(capability));
    in_namespace = in_namespace || namespaced(capability);
  }

  if (names.empty()) return {};
  if (row.any_of == endpoint::CapabilitySet{Capability::kManagement}) return "this needs a management token";

  const bool known = row.source != endpoint::NamespaceSource::kObject && space != "*";
  const std::string where = known ? std::format(" in namespace \"{}\"", space) : " in that namespace";
  return std::format("the token lacks the capability {}{}", join(names, " or "), in_namespace ? where : "");
}

std::string lacking_variable_right(endpoint::Verb verb, const schema::Value& rights, const std::string& path,
                                   const std::string& space) {
  std::string_view access = "write";
  if (verb == endpoint::Verb::kGet) access = "read";
  if (verb == endpoint::Verb::kDelete) access = "destroy";

  if (holds_right(rights, "Variables", access)) return {};
  return std::format("the token lacks the capability {} for the variable {} in namespace \"{}\"", access, path, space);
}

}  // namespace

io::Task<void> explain_denial(Context& context) {
  const Context::Asked asked = context.last_request();
  if (!context.denied() || !wants_hints(context)) co_return;

  const endpoint::Verb verb = endpoint::parse_verb(asked.method).value_or(endpoint::Verb::kGet);
  const endpoint::RouteMatch match = endpoint::match_route(verb, http::percent_decode(asked.path, false).value_or(""));
  if (match.route == nullptr) co_return;

  const std::string space = asked.space.empty() ? "default" : asked.space;
  const auto variable = std::ranges::find(match.parameters, "variable_path", &endpoint::Parameter::name);
  http::Query query = in_space(space);
  if (variable != match.parameters.end()) query.add("path", variable->value);
  const Result<http::Response> answer = co_await context.exchange("GET", "/v1/acl/rights", std::move(query));
  if (!answer.ok()) co_return;

  std::string hint;
  if (schema::Value rights; answer->status == 200 && read_answer(answer->body, &rights).ok()) {
    hint = variable == match.parameters.end() ? lacking_capability(endpoint::row(match.route->method), rights, space)
                                              : lacking_variable_right(verb, rights, variable->value, space);
  } else if (answer->status == 403) {
    hint = "the cluster does not know this token";
  }

  if (hint.empty()) co_return;
  if (context.options().token.empty()) hint = "this needs a token: set STEPPE_TOKEN, or pass -token";
  context.ui().error(std::format("Hint: {}.", printable(hint)));
}

}  // namespace steppe::cli
