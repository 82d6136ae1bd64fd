#include "agent/lib/name_list/name_list.h"

#include <gmock/gmock.h>

#include <format>

#include "init/base/rng.h"

namespace steppe::name_list_test {

using testing::HasSubstr;

std::string in_utf16(const std::string& text) {
  std::string bytes = "\xFF\xFE";
  for (const char c : text) bytes += {c, '\0'};
  return bytes;
}

TEST(NameList, EveryWayOfSavingGivesTheSameDevices) {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    SeededRng rng(seed);
    const char separator = ",;\t "[rng.below(4)];
    const std::string end = std::array{"\n", "\r\n", "\r"}[rng.below(3)];
    const auto cell = [&](const std::string& text) { return rng.chance(1, 3) ? '"' + text + '"' : text; };

    const bool has_header = rng.chance(1, 2);
    std::string text = has_header ? cell("Name") + separator + "Serial" + end : "# devices" + end;
    if (has_header && rng.chance(1, 3)) text.insert(0, "Pumps" + end);
    const size_t count = 1 + rng.below(5);
    for (size_t i = 0; i < count; ++i) {
      const std::string key = cell(std::format("SN{}", i)), name = cell(std::format("pump-{}", i));
      text += std::format("{}{}{}{}", has_header ? name : key, separator, has_header ? key : name, end);
      if (rng.chance(1, 4)) text += end;
    }
    if (rng.chance(1, 3)) text = in_utf16(text);
    else if (rng.chance(1, 2)) text.insert(0, "\xEF\xBB\xBF");

    const auto devices = read_name_list(text);
    ASSERT_TRUE(devices.ok()) << seed << ": " << devices.error().message();
    ASSERT_EQ(devices->size(), count) << seed;
    EXPECT_EQ(devices->back().name, std::format("pump-{}", count - 1)) << seed;
    EXPECT_THAT(devices->back().keys, testing::ElementsAre(std::format("SN{}", count - 1))) << seed;
  }
}

TEST(NameList, AQuotedCellMayHoldSeparatorsQuotesAndLines) {
  const auto devices = read_name_list("note,name,mac\n\"a, \"\"b\"\"\nc\",pump-1,02:00:00:00:00:01\n,pump-2,x\n");
  ASSERT_TRUE(devices.ok());
  EXPECT_EQ(devices->front().keys.front(), "a, \"b\"\nc");
  EXPECT_EQ(devices->back(), (NamedDevice{{"x"}, "pump-2", 4}));
}

TEST(NameList, AMistakeNamesItsLine) {
  EXPECT_THAT(read_name_list("a,x\nb,X\n").error().message(), HasSubstr("lines 1 and 2"));
  EXPECT_THAT(read_name_list("a,x\nb,y,z\n").error().message(), HasSubstr("line 2: expected"));
  EXPECT_THAT(read_name_list("a,x\n\"b,y\n").error().message(), HasSubstr("line 2: a quotation mark"));
  EXPECT_THAT(read_name_list("a,b\tc\n").error().message(), HasSubstr("line 1: the name has a control character"));
  EXPECT_THAT(read_name_list("a,\n").error().message(), HasSubstr("line 1: the name is missing"));
  EXPECT_THAT(read_name_list("serial,name\n").error().message(), HasSubstr("no device"));
}

TEST(NameList, AMacAddressMatchesInEachNotation) {
  for (const char* key : {"DC-A6-32-00-00-01", "dca6.3200.0001", "DCA632000001"})
    EXPECT_EQ(comparable_key(key), comparable_key("dc:a6:32:00:00:01")) << key;
  EXPECT_NE(comparable_key("SN-1"), comparable_key("SN1"));
}

}  // namespace steppe::name_list_test
