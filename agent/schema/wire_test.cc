// The numbers that stand on disk and on the wire. wire.golden lists every field as "Message number type name"; a line of
// it may never change, and goes only with its message or when its number is reserved. To write it: run the test with
// STEPPE_WRITE_GOLDEN=1 in the environment.
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/text_format.h>
#include <google/protobuf/util/message_differencer.h>

#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "agent/schema/log.pb.h"
#include "gtest/gtest.h"
#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::schema {
namespace {

constexpr const char* kGolden = "agent/schema/wire.golden";

std::string wire_type_of(const google::protobuf::FieldDescriptor& field) {
  if (field.is_map()) return "map<" + wire_type_of(*field.message_type()->map_value()) + ">";

  const std::string type = field.message_type() != nullptr ? field.message_type()->name() : field.type_name();
  return field.is_repeated() ? type + "*" : type;
}

// `scope` is a file or a message.
void list_enums(const auto& scope, const std::string& prefix, std::vector<std::string>& out) {
  for (int i = 0; i < scope.enum_type_count(); ++i) {
    const auto* type = scope.enum_type(i);
    for (int j = 0; j < type->value_count(); ++j) {
      const auto* value = type->value(j);
      out.push_back(prefix + type->name() + " " + std::to_string(value->number()) + " " + value->name());
    }
  }
}

void list_message(const google::protobuf::Descriptor& message, const std::string& prefix,
                  std::vector<std::string>& out) {
  if (message.map_key() != nullptr) return;

  const std::string name = prefix + message.name();
  for (int i = 0; i < message.field_count(); ++i) {
    const auto* field = message.field(i);
    out.push_back(name + " " + std::to_string(field->number()) + " " + wire_type_of(*field) + " " + field->name());
  }

  for (int i = 0; i < message.nested_type_count(); ++i) list_message(*message.nested_type(i), name + ".", out);
  list_enums(message, name + ".", out);
}

// The descriptors come from the sources, since a test links only the messages that it names.
google::protobuf::FileDescriptorSet compile_all_schemas() {
  google::protobuf::FileDescriptorSet files;
  FILE* compiler = popen("protoc --include_imports -o /dev/stdout agent/schema/*.proto", "r");
  EXPECT_NE(compiler, nullptr);
  if (compiler == nullptr) return files;

  EXPECT_TRUE(files.ParseFromFileDescriptor(fileno(compiler)));
  EXPECT_EQ(pclose(compiler), 0);
  return files;
}

std::vector<std::string> lines() {
  const google::protobuf::FileDescriptorSet files = compile_all_schemas();
  google::protobuf::DescriptorPool pool;

  std::vector<std::string> out;
  for (const auto& source : files.file()) {
    const auto* file = pool.BuildFile(source);
    EXPECT_NE(file, nullptr) << source.name();
    if (file == nullptr || !source.name().starts_with("agent/")) continue;

    for (int i = 0; i < file->message_type_count(); ++i) list_message(*file->message_type(i), "", out);
    list_enums(*file, "", out);
  }
  return out;
}

TEST(Wire, NoNumberChangesItsMeaning) {
  const std::vector<std::string> now = lines();
  if (std::getenv("STEPPE_WRITE_GOLDEN") != nullptr) {
    std::ofstream file(kGolden);
    for (const std::string& line : now) file << line << "\n";
  }
  std::ifstream file(kGolden);
  ASSERT_TRUE(file.good()) << "run from the root of the sources: " << kGolden << " is not here";
  const std::set<std::string> present(now.begin(), now.end());
  std::set<std::string> golden;
  for (std::string line; std::getline(file, line);) {
    EXPECT_TRUE(present.contains(line)) << "changed or gone: " << line;
    golden.insert(line);
  }
  for (const std::string& line : now) EXPECT_TRUE(golden.contains(line)) << "not in " << kGolden << " yet: " << line;
  EXPECT_GT(golden.size(), 1000u);
}

TEST(Wire, TheFieldsThatStoredRowsHaveGainedStillRead) {
  namespace pb = google::protobuf;
  std::ifstream file("tests/data/added-fields-1.tsv");
  int rows = 0;
  for (std::string line; std::getline(file, line); ++rows) {
    const auto columns = split(line, '\t');
    const std::string name = "steppe.schema." + std::string(columns.at(0));
    const pb::Descriptor* type = pb::DescriptorPool::generated_pool()->FindMessageTypeByName(name);
    ASSERT_NE(type, nullptr) << name;

    const std::unique_ptr<pb::Message> meant(pb::MessageFactory::generated_factory()->GetPrototype(type)->New());
    const std::unique_ptr<pb::Message> read(meant->New());
    ASSERT_TRUE(pb::TextFormat::ParseFromString(std::string(columns.at(1)), meant.get())) << name;
    ASSERT_TRUE(read->ParseFromString(unhex(columns.at(2)).value())) << name;
    EXPECT_TRUE(pb::util::MessageDifferencer::Equals(*read, *meant)) << name << ": " << read->ShortDebugString();
  }
  EXPECT_EQ(rows, 35);
}

// Bytes of a log command as the first release wrote them.
TEST(Wire, AnOldCommandStillReads) {
  const std::string bytes("\x0a\x07"
                          "default"
                          "\x12\x03"
                          "web"
                          "\x18\x07\x20\x01",
                          18);
  LogJobStability command;
  ASSERT_TRUE(command.ParseFromString(bytes));
  EXPECT_EQ(command.namespace_(), "default");
  EXPECT_EQ(command.job_id(), "web");
  EXPECT_EQ(command.job_version(), 7u);
  EXPECT_TRUE(command.stable());
  EXPECT_EQ(command.SerializeAsString(), bytes);
}

}  // namespace
}  // namespace steppe::schema
