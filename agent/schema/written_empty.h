#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <google/protobuf/unknown_field_set.h>

// Protobuf does not tell an empty list or map from an absent one, and JSON does. A marked field prints [] or {} while it is
// empty. The mark is an unknown field of the message, so a marked message is for printing and is never stored.
namespace steppe::schema {

inline constexpr int kWrittenEmptyTag = 19000;  // reserved by protobuf: no .proto file can have it

inline void mark_written_empty(google::protobuf::Message* message, const google::protobuf::FieldDescriptor& field) {
  message->GetReflection()->MutableUnknownFields(message)->AddVarint(kWrittenEmptyTag,
                                                                     static_cast<uint64_t>(field.number()));
}

inline bool is_written_empty(const google::protobuf::UnknownFieldSet& marks,
                             const google::protobuf::FieldDescriptor& field) {
  for (int i = 0; i < marks.field_count(); ++i) {
    const google::protobuf::UnknownField& mark = marks.field(i);
    if (mark.number() == kWrittenEmptyTag && mark.type() == google::protobuf::UnknownField::TYPE_VARINT &&
        mark.varint() == static_cast<uint64_t>(field.number()))
      return true;
  }
  return false;
}

}  // namespace steppe::schema
