#include <google/protobuf/message.h>

#include "agent/cli/core/command.h"
#include "agent/schema/codec.h"

namespace steppe::cli {

int print_json(Context& context, const google::protobuf::Message& message, std::string_view list_field) {
  schema::WriteOptions pretty;
  pretty.style = json::Style::kPretty;
  pretty.no_time = schema::WriteOptions::NoTime::kZero;
  const auto* field = list_field.empty() ? nullptr : message.GetDescriptor()->FindFieldByName(std::string(list_field));
  STEPPE_ASSERT(list_field.empty() || field != nullptr);
  const std::string json =
      field == nullptr ? schema::write_json(message, pretty) : schema::write_field_json(message, *field, pretty);
  if (!context.output_template().empty()) return print_data(context, json, "");
  context.ui().line(json);
  return 0;
}

}  // namespace steppe::cli
