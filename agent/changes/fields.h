#pragma once

#include <google/protobuf/message.h>

#include <string>

// Fields by their names, in messages of any type.
namespace steppe::changes {

// Null if the message has no such field, or the field has its zero value.
inline const google::protobuf::FieldDescriptor* given_field(const google::protobuf::Message& message,
                                                            const std::string& name) {
  const auto* field = message.GetDescriptor()->FindFieldByName(name);
  if (field == nullptr) return nullptr;

  const auto* reflection = message.GetReflection();
  const bool is_given =
      field->is_repeated() ? reflection->FieldSize(message, field) > 0 : reflection->HasField(message, field);
  return is_given ? field : nullptr;
}

inline bool is_given(const google::protobuf::Message& message, const std::string& name) {
  return given_field(message, name) != nullptr;
}

}  // namespace steppe::changes
