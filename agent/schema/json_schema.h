#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "init/json/writer.h"

namespace google::protobuf {
class Descriptor;
}

namespace steppe::schema {
namespace shape {
struct FieldShape;
struct MessageShape;
}  // namespace shape

// Describes the codec's JSON in JSON Schema 2020-12. No key is required, because a request may leave out any.
// Each call writes one value.
class JsonSchemaWriter {
 public:
  // `prefix` is where the document has the definitions, such as "#/components/schemas/".
  JsonSchemaWriter(json::Writer& out, std::string prefix) : out_(out), prefix_(std::move(prefix)) {}

  // Describes write_json().
  void message(const google::protobuf::Descriptor& type);
  // Describes write_field_json() of the field that has this name in the .proto file.
  void field(const google::protobuf::Descriptor& type, std::string_view name);
  // An object with all messages that the calls so far refer to, directly or not.
  void definitions();

 private:
  void write_reference(const shape::MessageShape& message);
  void write_definition(const shape::MessageShape& message);
  void write_field(const shape::FieldShape& field);
  void write_element(const shape::FieldShape& field);

  json::Writer& out_;
  std::string prefix_;
  std::map<std::string, const shape::MessageShape*> referred_;
  std::vector<const shape::MessageShape*> undefined_;
};

}  // namespace steppe::schema
