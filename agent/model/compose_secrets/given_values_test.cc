#include "agent/model/compose_secrets/given_values.h"

#include <gtest/gtest.h>

#include <map>

namespace steppe::model {
namespace {

schema::Variable variable_with(const std::map<std::string, std::string>& items,
                               const std::vector<schema::GivenValue>& given = {}) {
  schema::Variable out;
  out.mutable_items()->insert(items.begin(), items.end());
  out.mutable_given()->Add(given.begin(), given.end());
  return out;
}

std::string given_as_text(const GivenValues& given) {
  std::string out;
  for (const schema::GivenValue& one : given) out += one.name() + " " + one.checksum() + " " + one.item() + ";";
  return out;
}

TEST(GivenValues, AWriteWithoutThemKeepsThem) {
  const auto before = variable_with({{"A", "123456789"}}, {given_value("A", "123456789", "A")});
  EXPECT_EQ(given_as_text(given_after_write(before, variable_with({{"A", "rotated"}}))), "A e3069283 A;");
  EXPECT_EQ(given_as_text(given_after_write(before, variable_with({{"B", ""}}, {given_value("B", "", "B")}))),
            "B 00000000 B;");
}

TEST(GivenValues, ANewValueUnderThePlainNameReplacesADroppedItem) {
  const auto before = variable_with({{"A", "oldest"}, {"A__2", "123456789"}}, {given_value("A", "123456789", "A__2")});
  EXPECT_EQ(given_as_text(given_after_write(before, variable_with({{"A", "rotated"}}))), "A e3069283 A;");
  EXPECT_EQ(given_as_text(given_after_write(before, variable_with({{"A", "oldest"}}))), "A e3069283 A__2;");
}

TEST(GivenValues, AnEntryWithoutAChecksumNamesAnotherItem) {
  const auto before = variable_with({{"A", "123456789"}}, {given_value("A", "123456789", "A")});
  auto sent =
      variable_with({{"A__2", "edited"}, {"B", "new"}}, {given_value("A", "", "A__2"), given_value("B", "", "B")});
  for (schema::GivenValue& one : *sent.mutable_given()) one.clear_checksum();
  EXPECT_EQ(given_as_text(given_after_write(before, sent)), "A e3069283 A__2;B  B;");
}

TEST(GivenValues, TheReaderTellsAVersionFromAName) {
  schema::Task reader;
  (*reader.mutable_env())["A"] = "${secret.compose.A__2}";
  (*reader.mutable_env())["B__2"] = "${secret.compose.B__2}";
  reader.add_templates()->set_dest_path("secrets/my-key__3");

  const auto stored = variable_with({{"A__2", ""}, {"A__B", ""}, {"B__2", ""}, {"my_key__3", ""}});
  EXPECT_EQ(given_as_text(assume_given(stored, reader)),
            "A 00000000 A__2;A__B 00000000 A__B;B__2 00000000 B__2;my_key__3 00000000 my_key__3;");
}

}  // namespace
}  // namespace steppe::model
