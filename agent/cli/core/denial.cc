#include "agent/cli/core/denial.h"

#include <algorithm>
#include <format>

#include "agent/cli/core/advice.h"
#include "agent/cli/core/command.h"
#include "agent/http/required_rights.h"
#include "agent/schema/codec.h"
#include "agent/schema/value.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

// `rights` is the answer of /v1/acl/rights. Empty if the token has what the route needs: its handler has refused.
std::string what_token_lacks(const http::RequiredRights& needed, const schema::Value& rights,
                             const std::string& space) {
  using Scope = http::RequiredRights::Scope;
  const auto& lists = rights.object().fields();
  const auto held = lists.find(needed.variable.empty() ? "Capabilities" : "Variables");
  const auto suffices = [&](const schema::Value& right) { return std::ranges::contains(needed.any_of, right.text()); };
  if (needed.any_of.empty() || held == lists.end() || std::ranges::any_of(held->second.list().items(), suffices))
    return {};
  if (needed.any_of.front() == "management") return "this needs a management token";

  std::string out = "the token lacks the capability " + join(needed.any_of, " or ");
  if (!needed.variable.empty()) out += " for the variable " + needed.variable;
  if (needed.scope == Scope::kRequestNamespace && space != "*") out += std::format(" in namespace \"{}\"", space);
  return out;
}

}  // namespace

io::Task<void> explain_denial(Context& context) {
  if (!context.denied() || !wants_hints(context)) co_return;

  const Context::Asked asked = context.last_request();
  if (asked.path.empty()) co_return;
  const http::RequiredRights needed = http::required_rights(asked.method, asked.path);
  const std::string space = asked.space.empty() ? "default" : asked.space;

  http::Query query = in_space(space);
  query.add("path", needed.variable);
  const Result<http::Response> answer = co_await context.exchange("GET", "/v1/acl/rights", std::move(query));
  if (!answer.ok()) co_return;

  std::string hint;
  if (schema::Value rights; answer->status == 200 && schema::read_json(answer->body, &rights).ok()) {
    hint = what_token_lacks(needed, rights, space);
  } else if (answer->status == 403) {
    hint =
        "the cluster does not know this token. Use its Secret ID, not its Accessor ID. If it was deleted, have another "
        "made by `acl token create`";
  }

  if (hint.empty()) co_return;
  if (context.options().token.empty()) {
    hint =
        "this needs a token: set STEPPE_TOKEN, or pass -token. On a server, `sudo steppe cluster admin-token` makes "
        "one";
  }
  context.ui().error(std::format("Hint: {}.", printable(hint)));
}

}  // namespace steppe::cli
