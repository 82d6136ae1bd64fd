#include "agent/model/meta_change.h"

#include <algorithm>
#include <format>

#include "agent/schema/value.pb.h"
#include "init/base/text.h"
#include "init/hcl/lexer.h"

namespace steppe::model {

Result<> check_meta_change(std::string_view key, const schema::Value& value) {
  if (key.empty()) return {Code::kInvalid, "metadata keys must not be empty"};
  if (!std::ranges::all_of(split(key, '.'), hcl::is_identifier))
    return {Code::kInvalid, std::format("\"{}\" is invalid; metadata keys must be valid dotted hcl identifiers", key)};

  const auto kind = value.kind_case();
  if (kind == schema::Value::kText || kind == schema::Value::kNull || kind == schema::Value::KIND_NOT_SET) return {};
  return {Code::kInvalid, std::format("Meta.{}: expected a string, or null to take it away", key)};
}

}  // namespace steppe::model
