#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

// What a selector names, before there is a message (Type) and in one (Cursor).
namespace steppe::filter {

enum class Shape : uint8_t {
  kBool,
  kInteger,
  kUnsigned,
  kDouble,
  kText,
  kMessage,
  kList,
  kMap,
  kValue,  // any JSON value: known only once it is there
};

struct Type {
  Shape shape = Shape::kMessage;
  const google::protobuf::Descriptor* message = nullptr;     // kMessage
  const google::protobuf::FieldDescriptor* field = nullptr;  // of all that stand in a field
  bool nullable = false;                                     // may be null in JSON
  bool secret = false;                                       // reads as if it were empty
};

Type type_of_message(const google::protobuf::Descriptor& descriptor);
// The field of that JSON name, in just this spelling; null when there is none that JSON shows.
const google::protobuf::FieldDescriptor* member(const google::protobuf::Descriptor& descriptor, std::string_view name);
Type type_of(const google::protobuf::FieldDescriptor& field);
// What a list or a map holds.
Type element(const Type& collection);

// One value in a message. Valid as long as the message is.
struct Cursor {
  Type type;
  const google::protobuf::Message* message = nullptr;  // that holds type.field, or is the value
  int position = -1;                                   // of an element of a repeated field
  std::string_view key;                                // of a map: a text that stands nowhere else
  int64_t number = 0;                                  // of a list: the same
};

// One step down; nothing when it is not there.
std::optional<Cursor> into_member(const Cursor& from, const google::protobuf::FieldDescriptor& field, const Type& type);
// Into a map by its key, or a list by a position that is written in digits.
std::optional<Cursor> into_element(const Cursor& from, std::string_view key);

// The shape of what is there: that of a kValue is found here. Nothing for null.
std::optional<Shape> shape_of(const Cursor& at);

// Of lists and maps.
int size(const Cursor& collection);
// Calls visit(key, position, element) until it returns false. The key is "" in lists.
void each(const Cursor& collection, const std::function<bool(std::string_view, int, const Cursor&)>& visit);

// Of scalars.
bool read_bool(const Cursor& at);
int64_t read_integer(const Cursor& at);
uint64_t read_unsigned(const Cursor& at);
double read_double(const Cursor& at);
std::string read_text(const Cursor& at);

}  // namespace steppe::filter
