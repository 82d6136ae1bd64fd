#include "agent/cli/declared_kinds/receipt.h"

#include <algorithm>
#include <format>

#include "agent/cli/declared_blocks/variable_call.h"
#include "agent/schema/codec.h"
#include "init/upgrade/sha256.h"

namespace steppe::cli::declared::kinds {
namespace {

std::string digest_of(const std::string& text) { return text.empty() ? "" : hex(upgrade::sha256(as_bytes(text))); }

std::string variable_route(const std::string& space, const std::string& path) {
  return std::format("/v1/var/{}?namespace={}", path, http::percent_encode(space));
}

// `var put KEY=@FILE` keeps the end of the file's one line.
std::string without_line_end(const std::string& text) {
  std::string line = text.substr(0, text.find_last_not_of("\r\n") + 1);
  return line.contains('\n') ? text : line;
}

std::string literals_in(const std::string& name, const Json& value) {
  if (VariableCall::from_json(value)) return "";

  std::string out = value.has_text() ? name + schema::write_json(value) : "";
  for (const Json& item : value.list().items()) out += literals_in(name, item);
  for (const auto& [inner, item] : entries_at(value, "")) out += literals_in(std::format("{}.{}", name, inner), item);
  return out;
}

std::string write_only_literals(const BlockKeys& keys, const Json& declaration) {
  std::string out = at(declaration, "ClearHeaders").boolean() ? "no headers" : "";
  for (const BlockKey& key : keys) {
    const Json& value = at(declaration, key.member);
    out += key.is_write_only ? literals_in(key.name, value) : write_only_literals(key.keys, value);
  }
  return out;
}

}  // namespace

std::vector<SecretRef> secrets_in(Json declaration) {
  std::vector<SecretRef> secrets;
  for (const Json* place : variable_slots(declaration)) {
    if (const auto call = VariableCall::from_json(*place)) secrets.push_back({call->space, call->path, call->item});
  }
  return secrets;
}

bool needs_receipt(const BlockKeys& keys, const Json& declaration) {
  return !secrets_in(declaration).empty() || !write_only_literals(keys, declaration).empty();
}

io::Task<Result<Receipt>> make_receipt(Session& session, Key of, const BlockKeys& keys, Json declaration) {
  Receipt receipt{.keys = digest_of(write_only_literals(keys, declaration))};
  std::string space = of.space.empty() ? "default" : of.space;

  std::string stamps;
  for (Json* place : variable_slots(declaration)) {
    const VariableCall call = VariableCall::from_json(*place).value_or(VariableCall());
    STEPPE_CO_TRY(const Json variable, co_await fetch_json(session, variable_route(call.space, call.path)));
    stamps += std::format("{} {}\n", call.text(), at(variable, "ModifyTime").integer());
    space = call.space;

    const Json value = entries_at(variable, "Items")[call.item];
    if (is_absent(value)) receipt.lacks_variable = true;
    else place->set_text(without_line_end(value.text()));
  }

  std::ranges::replace(of.kind, ' ', '-');
  receipt.route =
      variable_route(space, VariableCall::for_export({"steppe", "sent", of.kind, of.space, of.name}, "").path);
  receipt.variables = digest_of(stamps);
  receipt.resolved = std::move(declaration);
  co_return receipt;
}

io::Task<Result<std::string>> compare_receipt(Session& session, const Receipt& receipt) {
  STEPPE_CO_TRY(const Json stored, co_await fetch_json(session, receipt.route));
  if (at(stored, "Items.keys").text() != receipt.keys) co_return "a key that the API does not show has changed";
  if (receipt.lacks_variable || at(stored, "Items.variables").text() == receipt.variables) co_return "";
  co_return is_absent(stored) ? "its variables have not been sent yet" : "a variable has changed since it was sent";
}

Step store_receipt(Session& session, const Receipt& receipt) {
  Json body = json_with("Items.keys", json_text(receipt.keys));
  slot(body, "Items.variables").set_text(receipt.variables);
  STEPPE_CO_TRY_VOID(co_await put_json(session, receipt.route, std::move(body)));
  co_return Result<>();
}

}  // namespace steppe::cli::declared::kinds
