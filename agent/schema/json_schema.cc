#include "agent/schema/json_schema.h"

#include <algorithm>

#include "agent/schema/shape.h"
#include "init/base/assert.h"

namespace steppe::schema {
namespace {

// Without the package: "Job", or "Outer.Inner".
std::string definition_name(const shape::MessageShape& message) {
  return std::string(message.descriptor->full_name().substr(message.descriptor->file()->package().size() + 1));
}

std::string_view scalar_schema(const shape::FieldShape& field) {
  if (field.raw_json) return "{}";
  if (field.time == shape::Time::kRfc3339) return R"({"type":["string","null"],"format":"date-time"})";
  if (field.time != shape::Time::kPlain) return R"({"type":"integer","format":"int64","description":"nanoseconds"})";

  switch (field.type) {
    case shape::Type::kBool: return R"({"type":"boolean"})";
    case shape::Type::kInt32: return R"({"type":"integer","format":"int32"})";
    case shape::Type::kInt64: return R"({"type":"integer","format":"int64"})";
    case shape::Type::kUint32:
    case shape::Type::kUint64: return R"({"type":"integer","format":"int64","minimum":0})";
    case shape::Type::kDouble: return R"({"type":["number","null"],"format":"double"})";  // NaN is null
    case shape::Type::kString: return R"({"type":"string"})";
    case shape::Type::kBytes: return R"({"type":["string","null"],"contentEncoding":"base64"})";
    case shape::Type::kMessage: break;
  }
  assertion_failed("a message is no scalar");
}

bool element_may_be_null(const shape::FieldShape& field) {
  if (field.many != shape::Many::kOne) return field.null_values;
  return (field.presence && !field.unset_as_zero) || (field.secret && field.type != shape::Type::kString);
}

}  // namespace

void JsonSchemaWriter::message(const google::protobuf::Descriptor& type) { write_reference(shape::shape_of(&type)); }

void JsonSchemaWriter::field(const google::protobuf::Descriptor& type, std::string_view name) {
  const std::vector<shape::FieldShape>& fields = shape::shape_of(&type).fields;
  const auto found = std::ranges::find(fields, type.FindFieldByName(std::string(name)), &shape::FieldShape::field);
  STEPPE_ASSERT(found != fields.end());
  write_field(*found);
}

void JsonSchemaWriter::definitions() {
  out_.begin_object();
  while (!undefined_.empty()) {
    const shape::MessageShape& next = *undefined_.back();
    undefined_.pop_back();
    out_.key(definition_name(next));
    write_definition(next);
  }
  out_.end_object();
}

void JsonSchemaWriter::write_reference(const shape::MessageShape& message) {
  const auto [entry, is_new] = referred_.emplace(definition_name(message), &message);
  STEPPE_ASSERT(entry->second->descriptor == message.descriptor);
  if (is_new) undefined_.push_back(&message);

  out_.begin_object();
  out_.key("$ref");
  out_.text(prefix_ + entry->first);
  out_.end_object();
}

void JsonSchemaWriter::write_definition(const shape::MessageShape& message) {
  switch (message.special) {
    case shape::Special::kValue: out_.raw("{}"); return;
    case shape::Special::kList: write_field(message.fields.front()); return;
    case shape::Special::kObject: break;
  }

  out_.begin_object();
  out_.key("type");
  out_.text("object");
  out_.key("properties");
  out_.begin_object();
  for (const shape::FieldShape& member : message.fields) {
    out_.key(member.name);
    write_field(member);
  }
  for (const shape::IdleKey& key : message.idle_keys) {
    out_.key(key.name);
    out_.raw(R"({"const":)" + std::string(key.json) + "}");
  }
  out_.end_object();
  out_.end_object();
}

void JsonSchemaWriter::write_field(const shape::FieldShape& field) {
  if (field.many == shape::Many::kOne) {
    write_element(field);
    return;
  }

  const bool is_list = field.many == shape::Many::kList;
  const std::string type = is_list ? R"("array")" : R"("object")";
  out_.begin_object();
  out_.key("type");
  out_.raw(field.empty_as_list && !field.secret ? type : "[" + type + R"(,"null"])");
  out_.key(is_list ? "items" : "additionalProperties");
  write_element(field);
  out_.end_object();
}

void JsonSchemaWriter::write_element(const shape::FieldShape& field) {
  const bool nullable = element_may_be_null(field);
  if (nullable) {
    out_.begin_object();
    out_.key("anyOf");
    out_.begin_array();
  }

  if (field.type == shape::Type::kMessage) write_reference(*field.message);
  else out_.raw(scalar_schema(field));

  if (nullable) {
    out_.raw(R"({"type":"null"})");
    out_.end_array();
    out_.end_object();
  }
}

}  // namespace steppe::schema
