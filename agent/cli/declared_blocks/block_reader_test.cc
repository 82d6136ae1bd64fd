#include "agent/cli/declared_blocks/block_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <format>
#include <fstream>
#include <sstream>

#include "agent/cli/declared_blocks/block_writer.h"
#include "agent/cli/declared_blocks/cluster_blocks.h"
#include "agent/cli/declared_blocks/variable_call.h"
#include "agent/schema/codec.h"
#include "init/base/rng.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

using testing::HasSubstr;
using testing::Not;

// Returns the blocks as an export writes them, or the error.
std::string rewritten(const std::string& text) {
  const Result<std::vector<Block>> blocks = read_blocks({"cluster.hcl", text});
  if (!blocks.ok()) return blocks.error().message();

  std::vector<std::string> texts;
  for (const Block& block : *blocks) texts.push_back(block_text(*block.type, block.value));
  return join(texts, "\n");
}

TEST(ClusterFile, FirstVersionKeepsItsMeaning) {
  std::stringstream file;
  file << std::ifstream("tests/data/cluster-file-1/cluster.hcl").rdbuf();
  ASSERT_THAT(file.str(), HasSubstr("backup {"));
  EXPECT_EQ(rewritten(file.str()), file.str());

  std::string from_windows = "\xEF\xBB\xBF";
  for (const char c : file.str()) from_windows += c == '\n' ? "\r\n" : std::string(1, c);
  EXPECT_EQ(rewritten(from_windows), file.str());
}

TEST(ClusterFile, BlockIsTheRequestWithItsDefaults) {
  const auto blocks =
      read_blocks({"cluster.hcl", "\nsnapshot_schedule {\ntarget = \"/srv/\"\ninterval = \"1d12h\"\n}"});
  ASSERT_TRUE(blocks.ok());
  EXPECT_EQ(blocks->at(0).origin, "cluster.hcl:2");
  EXPECT_EQ(schema::write_json(blocks->at(0).value), R"({"Schedule":{"Interval":129600000000000,"Target":"/srv"}})");
}

TEST(ClusterFile, OtherSpellingsMeanTheSame) {
  EXPECT_THAT(rewritten("netboot { images = [1.10] }"), HasSubstr(R"(["1.10"])"));
  EXPECT_THAT(rewritten("settings { pin_images = false }"), HasSubstr(R"(= "off")"));
  EXPECT_THAT(rewritten(R"(settings { kept_pulls = "2048 MiB" })"), HasSubstr(R"(= "2GiB")"));
  EXPECT_THAT(rewritten(R"(netboot_machine "02-00-5E-10-00-01" { action = "deny" })"), HasSubstr("02:00:5e:10:00:01"));
  EXPECT_EQ(rewritten(R"(power "m" { meta = { a = "b" } })"), rewritten("power \"m\" {\nmeta { a = \"b\" }\n}"));
  EXPECT_EQ(rewritten(R"(autopilot { last_contact_threshold = "0.2s" })"), "autopilot {}\n");
}

TEST(ClusterFile, ErrorsHaveTheirLine) {
  const std::pair<const char*, const char*> cases[] = {
      {"\nbackups {}", "Did you mean backup?"},
      {"\nname = 1", "only blocks"},
      {"ingress {}\ningress {}", "The first is at cluster.hcl:1"},
      {"ingress {\nemial = \"a\"\n}", "Did you mean email?"},
      {"ingress { email = \"a\"\nemail = \"b\"\n}", "email"},
      {"ingress {\nemail {}\n}", "Expected email = VALUE"},
      {"ingress {\nemail = null\n}", "expected one value"},
      {"ingress {\nemail = variable(\"a\", \"b\")\n}", "takes no variable"},
      {"ingress {\nall_addresses = \"no\"\n}", "true or false"},
      {"settings { catch_up = true\ncatch_up = false\n}", "catch_up"},
      {"channel { rollout {}\nrollout {}\n}", "Duplicate key rollout"},
      {"channel {\nkey = \"channel.crt\"\n}", "PEM"},
      {"power \"m\" {\nmeta = { a = 1, a = 2 }\n}", "Duplicate key a"},
      {"\nrole {}", "Expected role \"NAME\""},
      {"\nrole \"a\" { policies = [] }", "Missing key policies"},
      {"\nintention \"a\" \"b\" {}", "Missing key action"},
      {"backup {\ninterval = 30\n}", "expected a duration"},
      {"backup {\ninterval = \"999999999d\"\n}", "expected a duration"},
      {"backup {\ninterval = \"0s\"\n}", "at least 5s"},
      {"backup {\nkeep_last = 1.000\n}", "whole number"},
  };
  for (const auto& [text, cause] : cases) {
    EXPECT_THAT(rewritten(text), testing::StartsWith("cluster.hcl:2,")) << text;
    EXPECT_THAT(rewritten(text), HasSubstr(cause)) << text;
  }
}

TEST(ClusterFile, SecretInTheFileIsRefusedAndNotQuoted) {
  for (const char* value : {R"("https://example.org/sesame")", R"("https://example.org/sesame)", "sesame"}) {
    const std::string error = rewritten(std::format("notify \"a\" {{\ntype = \"ntfy\"\nurl = {}\n}}", value));
    EXPECT_THAT(error, HasSubstr("cluster.hcl:3,"));
    EXPECT_THAT(error, Not(HasSubstr("sesame")));
  }
}

TEST(VariableCall, NamesBecomeDistinctPaths) {
  EXPECT_EQ(VariableCall::for_export({"power", "m1.lan"}, "password").text(),
            R"(variable("power/m1~2Elan", "password"))");

  const std::string name(200, 'a');
  EXPECT_EQ(VariableCall::for_export({name}, "").path.size(), 128U);
  EXPECT_NE(VariableCall::for_export({name}, "").path, VariableCall::for_export({name + "b"}, "").path);
}

class RandomValues {
 public:
  explicit RandomValues(uint64_t seed) : rng_(seed) {}

  void fill(const BlockKeys& keys, Json& object) {
    for (const BlockKey& key : keys) slot(object, key.member) = value(key);
  }

 private:
  std::string pick(const std::vector<std::string>& from) { return from[rng_.below(from.size())]; }

  std::string text() {
    std::string out;
    for (uint64_t left = rng_.below(6) + 1; left > 0; --left)
      out += pick(
          {"a", "for", "\"", "\\", "\n", "\r\n", "\t", " ", "${x}", "$${", "%{", "EOT", "é", "#", "\x01", ".", "7"});
    return out;
  }

  Json scalar(const BlockKey& key) {
    if (key.takes == Takes::kSecret || (key.is_write_only && rng_.chance(1, 2)))
      return VariableCall::for_export({text()}, text()).json();
    if (!key.choices.empty()) return json_text(pick(key.choices));

    while (true) {
      const std::string number =
          std::to_string(rng_.below(100'000) + 1) + pick({"", "ms", "m", "d", "d1s", "MB", "GiB"});
      const std::string special = pick(
          {"true", "false", "/srv", "https://a", "10.0.0.1", "10.0.0.0/8", "-----BEGIN A\nB", "02:00:00:00:00:01"});
      const Result<Json> parsed = key.parse(key.spelling ? special : pick({text(), text(), number, special}));
      if (parsed.ok()) return *parsed;
    }
  }

  Json value(const BlockKey& key) {
    Json out;
    if (key.takes == Takes::kBlock) fill(key.keys, out);
    else if (key.takes != Takes::kTexts && key.takes != Takes::kPairs) return scalar(key);

    for (uint64_t left = rng_.below(3) + 1; left > 0; --left) {
      if (key.takes == Takes::kTexts) *out.mutable_list()->add_items() = scalar(key);
      if (key.takes == Takes::kPairs) (*out.mutable_object()->mutable_fields())[text()] = scalar(key);
    }
    return out;
  }

  SeededRng rng_;
};

void expect_same(const BlockKeys& keys, const Json& read, const Json& written) {
  for (const BlockKey& key : keys) {
    const Json& got = at(read, key.member);
    const Json& wanted = at(written, key.member);
    if (key.takes == Takes::kBlock) expect_same(key.keys, got, wanted);
    else if (key.takes == Takes::kFlag) EXPECT_EQ(got.boolean(), wanted.boolean()) << key.name;
    else EXPECT_EQ(schema::write_json(got), schema::write_json(wanted)) << key.name;
  }
}

TEST(ClusterFile, WhatIsWrittenIsReadBack) {
  for (uint64_t seed = 1; seed <= 60 && !HasFailure(); ++seed) {
    RandomValues random(seed);
    for (const BlockType& type : cluster_blocks()) {
      Json value;
      random.fill(type.labels, value);
      random.fill(type.keys, value);
      const std::string text = block_text(type, value);
      SCOPED_TRACE(std::format("seed {}:\n{}", seed, text));

      const auto blocks = read_blocks({"cluster.hcl", text});
      ASSERT_TRUE(blocks.ok()) << blocks.error().message();
      expect_same(type.labels, blocks->at(0).value, value);
      expect_same(type.keys, blocks->at(0).value, value);
      EXPECT_EQ(shown_fields(type.keys, blocks->at(0).value), shown_fields(type.keys, value));
    }
  }
}

}  // namespace
}  // namespace steppe::cli::declared
