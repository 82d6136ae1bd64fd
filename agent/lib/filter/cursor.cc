#include "agent/lib/filter/cursor.h"

#include <algorithm>

#include "agent/schema/options.pb.h"
#include "agent/schema/value.pb.h"
#include "init/base/text.h"

namespace steppe::filter {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;
using schema::Value;

namespace {

// Some messages stand for the list that is their only field, as they do in JSON.
bool is_plain_list(const Descriptor& type) {
  return type.field_count() == 1 && type.field(0)->is_repeated() && type.field(0)->name() == "items";
}

Shape scalar_shape(const FieldDescriptor& field) {
  if (field.options().GetExtension(schema::time_as) == schema::RFC3339) return Shape::kText;
  switch (field.cpp_type()) {
    case FieldDescriptor::CPPTYPE_BOOL: return Shape::kBool;
    case FieldDescriptor::CPPTYPE_INT32:
    case FieldDescriptor::CPPTYPE_INT64: return Shape::kInteger;
    case FieldDescriptor::CPPTYPE_UINT32:
    case FieldDescriptor::CPPTYPE_UINT64: return Shape::kUnsigned;
    case FieldDescriptor::CPPTYPE_DOUBLE: return Shape::kDouble;
    default: return Shape::kText;
  }
}

// Of one value: a singular field, an element or what a map holds under a key.
Type type_of_one(const FieldDescriptor& field) {
  if (field.message_type() == nullptr) {
    return {.shape = scalar_shape(field), .field = &field, .nullable = field.has_presence()};
  }
  Type type = type_of_message(*field.message_type());
  if (type.shape != Shape::kList) type.field = &field;
  type.nullable = field.options().GetExtension(schema::when_unset) != schema::ZERO;
  return type;
}

const Value& value_at(const Cursor& at) { return static_cast<const Value&>(*at.message); }

// The element of a field that is repeated; `holder` is the message with the field.
Cursor one_of(const Message& holder, const FieldDescriptor& field, int position, const Type& type) {
  if (field.message_type() == nullptr) return {.type = type, .message = &holder, .position = position};
  return {.type = type, .message = &holder.GetReflection()->GetRepeatedMessage(holder, &field, position)};
}

// What the entry of a map holds.
Cursor value_of_entry(const Message& entry, const FieldDescriptor& map, const Type& type) {
  const FieldDescriptor* value = map.message_type()->map_value();
  if (value->message_type() == nullptr) return {.type = type, .message = &entry};
  return {.type = type, .message = &entry.GetReflection()->GetMessage(entry, value)};
}

}  // namespace

Type type_of_message(const Descriptor& descriptor) {
  if (&descriptor == Value::descriptor()) return {.shape = Shape::kValue, .nullable = true};
  if (is_plain_list(descriptor)) return {.shape = Shape::kList, .field = descriptor.field(0), .nullable = true};
  return {.shape = Shape::kMessage, .message = &descriptor};
}

const FieldDescriptor* member(const Descriptor& descriptor, std::string_view name) {
  for (int i = 0; i < descriptor.field_count(); ++i) {
    const FieldDescriptor& field = *descriptor.field(i);
    if (field.json_name() == name && !field.options().GetExtension(schema::hidden)) return &field;
  }
  return nullptr;
}

Type type_of(const FieldDescriptor& field) {
  Type type = type_of_one(field);
  if (field.is_map()) type = {.shape = Shape::kMap, .field = &field, .nullable = true};
  else if (field.is_repeated()) type = {.shape = Shape::kList, .field = &field, .nullable = true};
  type.secret = field.options().GetExtension(schema::secret);
  return type;
}

Type element(const Type& collection) {
  if (collection.shape == Shape::kValue) return {.shape = Shape::kValue, .nullable = true};
  const FieldDescriptor& field = *collection.field;
  return type_of_one(field.is_map() ? *field.message_type()->map_value() : field);
}

std::optional<Cursor> into_member(const Cursor& from, const FieldDescriptor& field, const Type& type) {
  if (type.secret) return Cursor{.type = type};
  const Message& holder = *from.message;
  const Reflection& reflection = *holder.GetReflection();
  if (type.nullable && field.has_presence() && !reflection.HasField(holder, &field)) return std::nullopt;
  if (field.is_repeated() || field.message_type() == nullptr) return Cursor{.type = type, .message = &holder};
  return Cursor{.type = type, .message = &reflection.GetMessage(holder, &field)};
}

std::optional<Cursor> into_element(const Cursor& from, std::string_view key) {
  std::optional<Cursor> found;
  const Result<int64_t> wanted = parse_int(key);
  each(from, [&](std::string_view name, int position, const Cursor& one) {
    const bool in_list = position >= 0;
    if (in_list ? wanted.ok() && *wanted == position : name == key) found = one;
    return !found;
  });
  return found;
}

std::optional<Shape> shape_of(const Cursor& at) {
  if (at.type.shape != Shape::kValue) return at.type.shape;
  switch (value_at(at).kind_case()) {
    case Value::kBoolean: return Shape::kBool;
    case Value::kInteger: return Shape::kInteger;
    case Value::kNumber: return Shape::kDouble;
    case Value::kText: return Shape::kText;
    case Value::kList: return Shape::kList;
    case Value::kObject: return Shape::kMap;
    default: return std::nullopt;
  }
}

int size(const Cursor& collection) {
  if (collection.message == nullptr) return 0;
  if (collection.type.shape == Shape::kValue) {
    const Value& value = value_at(collection);
    return value.has_list() ? value.list().items_size() : static_cast<int>(value.object().fields().size());
  }
  return collection.message->GetReflection()->FieldSize(*collection.message, collection.type.field);
}

void each(const Cursor& collection, const std::function<bool(std::string_view, int, const Cursor&)>& visit) {
  const int count = size(collection);
  const Type type = element(collection.type);
  if (collection.type.shape == Shape::kValue && count > 0) {
    const Value& value = value_at(collection);
    for (int i = 0; i < value.list().items_size(); ++i) {
      if (!visit("", i, {.type = type, .message = &value.list().items(i)})) return;
    }
    for (const auto& [key, one] : value.object().fields()) {
      if (!visit(key, -1, {.type = type, .message = &one})) return;
    }
    return;
  }
  std::string scratch;
  for (int i = 0; i < count; ++i) {
    const Message& holder = *collection.message;
    const FieldDescriptor& field = *collection.type.field;
    if (!field.is_map()) {
      if (!visit("", i, one_of(holder, field, i, type))) return;
      continue;
    }
    const Message& entry = holder.GetReflection()->GetRepeatedMessage(holder, &field, i);
    const std::string& key =
        entry.GetReflection()->GetStringReference(entry, field.message_type()->map_key(), &scratch);
    if (!visit(key, -1, value_of_entry(entry, field, type))) return;
  }
}

bool read_bool(const Cursor& at) {
  if (at.type.shape == Shape::kValue) return value_at(at).boolean();
  const Reflection& reflection = *at.message->GetReflection();
  return at.position < 0 ? reflection.GetBool(*at.message, at.type.field)
                         : reflection.GetRepeatedBool(*at.message, at.type.field, at.position);
}

int64_t read_integer(const Cursor& at) {
  if (at.message == nullptr) return at.number;
  if (at.type.shape == Shape::kValue) return value_at(at).integer();
  const Reflection& reflection = *at.message->GetReflection();
  const bool small = at.type.field->cpp_type() == FieldDescriptor::CPPTYPE_INT32;
  if (at.position >= 0) {
    return small ? reflection.GetRepeatedInt32(*at.message, at.type.field, at.position)
                 : reflection.GetRepeatedInt64(*at.message, at.type.field, at.position);
  }
  return small ? reflection.GetInt32(*at.message, at.type.field) : reflection.GetInt64(*at.message, at.type.field);
}

uint64_t read_unsigned(const Cursor& at) {
  const Reflection& reflection = *at.message->GetReflection();
  const bool small = at.type.field->cpp_type() == FieldDescriptor::CPPTYPE_UINT32;
  if (at.position >= 0) {
    return small ? reflection.GetRepeatedUInt32(*at.message, at.type.field, at.position)
                 : reflection.GetRepeatedUInt64(*at.message, at.type.field, at.position);
  }
  return small ? reflection.GetUInt32(*at.message, at.type.field) : reflection.GetUInt64(*at.message, at.type.field);
}

double read_double(const Cursor& at) {
  if (at.type.shape == Shape::kValue) return value_at(at).number();
  const Reflection& reflection = *at.message->GetReflection();
  return at.position < 0 ? reflection.GetDouble(*at.message, at.type.field)
                         : reflection.GetRepeatedDouble(*at.message, at.type.field, at.position);
}

std::string read_text(const Cursor& at) {
  if (at.message == nullptr) return std::string(at.key);
  if (at.type.shape == Shape::kValue) return value_at(at).text();
  const Reflection& reflection = *at.message->GetReflection();
  if (at.type.field->cpp_type() == FieldDescriptor::CPPTYPE_INT64) {  // a time
    const int64_t unix_ns = reflection.GetInt64(*at.message, at.type.field);
    return unix_ns == 0 ? "" : format_rfc3339(WallTime{unix_ns});
  }
  return at.position < 0 ? reflection.GetString(*at.message, at.type.field)
                         : reflection.GetRepeatedString(*at.message, at.type.field, at.position);
}

}  // namespace steppe::filter
