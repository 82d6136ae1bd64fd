#include "agent/cli/declared_base/kind.h"

#include <format>

#include "agent/cli/core/command.h"
#include "agent/schema/tenancy.pb.h"

namespace steppe::cli::declared {

std::string describe(const Key& key) {
  std::string text = key.kind;
  if (!key.name.empty()) text += std::format(" \"{}\"", printable(key.name));
  if (!key.space.empty() && key.space != "default") text += std::format(" in namespace \"{}\"", printable(key.space));
  return text;
}

io::Task<Result<std::string>> read_secret(Session& session, SecretRef secret) {
  const std::string what = describe({"variable", secret.space, secret.path});
  STEPPE_CO_TRY(
      const http::Response answer,
      co_await session.context.exchange("GET", "/v1/var/" + http::percent_encode(secret.path), in_space(secret.space)));
  if (answer.status == 403) co_return Error(Code::kDenied, "the token may not read the " + what);
  if (answer.status == 404) co_return Error(Code::kNotFound, std::format("the {} is missing", what));
  if (answer.status != 200) co_return refusal(answer).wrap(what);
  if (secret.item.empty()) co_return std::string();

  schema::Variable variable;
  STEPPE_CO_TRY_VOID(read_answer(answer.body, &variable));
  if (!variable.items().contains(secret.item))
    co_return Error(Code::kNotFound, std::format("the {} lacks the item {}", what, printable(secret.item)));
  co_return variable.items().at(secret.item);
}

}  // namespace steppe::cli::declared
