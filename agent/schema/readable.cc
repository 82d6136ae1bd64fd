#include "agent/schema/readable.h"

#include <google/protobuf/arena.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <memory>
#include <vector>

#include "init/base/text.h"

namespace steppe::schema {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;

bool reads_back(const Message& type, std::string_view bytes) {
  google::protobuf::ArenaOptions blocks;
  blocks.max_block_size = 64 << 10;
  google::protobuf::Arena arena(blocks);
  return type.New(&arena)->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

// A map is a list of entries here: its keys are mended like any other string.
void mend_text(Message& message) {
  const Reflection& reflection = *message.GetReflection();
  std::vector<const FieldDescriptor*> fields;
  reflection.ListFields(message, &fields);
  for (const FieldDescriptor* field : fields) {
    const bool text = field->type() == FieldDescriptor::TYPE_STRING;
    if (!text && field->cpp_type() != FieldDescriptor::CPPTYPE_MESSAGE) continue;
    if (!field->is_repeated()) {
      if (text) reflection.SetString(&message, field, to_utf8(reflection.GetString(message, field)));
      else mend_text(*reflection.MutableMessage(&message, field));
      continue;
    }
    for (int i = 0; i < reflection.FieldSize(message, field); ++i) {
      if (text) reflection.SetRepeatedString(&message, field, i, to_utf8(reflection.GetRepeatedString(message, field, i)));
      else mend_text(*reflection.MutableRepeatedMessage(&message, field, i));
    }
  }
}

}  // namespace

bool append_readable(const Message& message, std::string* out) {
  const size_t begin = out->size();
  if (message.AppendToString(out) && reads_back(message, std::string_view(*out).substr(begin))) return true;
  out->resize(begin);
  const std::unique_ptr<Message> mended(message.New());
  mended->CopyFrom(message);
  mend_text(*mended);
  if (mended->AppendToString(out) && reads_back(message, std::string_view(*out).substr(begin))) return true;
  out->resize(begin);
  return false;
}

}  // namespace steppe::schema
