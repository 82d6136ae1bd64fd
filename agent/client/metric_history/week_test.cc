#include "agent/client/metric_history/week.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <format>
#include <fstream>

#include "agent/client/metric_history/week_file.h"
#include "tests/support/scratch_directory.h"

namespace steppe::client {
namespace {

using namespace std::chrono_literals;
using Series = schema::WeekSeries;

constexpr int64_t kSomeHour = 500'000;

WallTime at_hour(int64_t hour, Duration later = {}) {
  return WallTime() + std::chrono::hours(kSomeHour + hour) + later;
}

GatheredHour empty_hour(uint64_t sequence, int64_t hour) {
  schema::WeekHour start;
  start.set_sequence(sequence);
  start.set_unix_hour(kSomeHour + hour);
  return GatheredHour(start);
}

std::string view_of(const std::string& directory, WallTime now, int64_t hours) {
  WeekView view(now, hours, [](const SeriesKey&) { return true; });
  EXPECT_TRUE(each_week_hour(directory, [&](const schema::WeekHour& hour) { view.add(hour); }).ok());
  return view.json();
}

TEST(Week, AStepHasTheMeanOrTheHighestTemperatureAndOutlastsARestart) {
  const ScratchDirectory dir;
  GatheredHour first = empty_hour(0, 0);
  for (const double value : {60, 90, 30}) {
    first.add({Series::WATTS, "card"}, at_hour(0, 15min), value);
    first.add({Series::CELSIUS, "card"}, at_hour(0, 15min), value);
  }
  GatheredHour second(first.encode());
  second.add({Series::WATTS, "card"}, at_hour(0, 59min), 5);
  ASSERT_TRUE(write_week_hour(dir.path(), second.encode()).ok());

  const std::string json = view_of(dir.path(), at_hour(1), 1);
  EXPECT_TRUE(json.starts_with(R"({"Start":1800000000,"Step":600,"Series":[{"Kind":"celsius","Name":"card")")) << json;
  EXPECT_TRUE(json.contains("[null,90,null,null,null,null,null]")) << json;
  EXPECT_TRUE(json.contains("[null,60,null,null,null,5,null]")) << json;
}

TEST(Week, TheFileKeepsItsSizeAndATornSlotCostsOneHour) {
  const ScratchDirectory dir;
  for (int64_t hour = 0; hour < 180; ++hour) {
    GatheredHour gathered = empty_hour(static_cast<uint64_t>(hour), hour);
    gathered.add({}, at_hour(hour), static_cast<double>(hour));
    ASSERT_TRUE(write_week_hour(dir.path(), gathered.encode()).ok());
  }
  EXPECT_LE(std::filesystem::file_size(dir / "week"), kWeekSlots * kWeekSlotBytes);
  std::fstream(dir / "week").seekp(100 * kWeekSlotBytes + 20) << "torn";

  const std::string json = view_of(dir.path(), at_hour(179), kWeekHours);
  EXPECT_TRUE(json.contains(R"("Values":[11,null)") && json.contains(",179]"));
  EXPECT_TRUE(json.contains(",99,") && !json.contains(",100,") && json.contains(",101,"));
}

TEST(Week, AnHourFitsItsSlotAndManyTasksLeaveRoomForCards) {
  const ScratchDirectory dir;
  GatheredHour hour = empty_hour(UINT64_MAX, 0);
  const std::string name(130, 'x');
  for (int i = 0; i < 1000; ++i) hour.add({Series::MEMORY, "", name, name, std::to_string(i)}, at_hour(0), 1);
  hour.add({Series::CELSIUS, "card"}, at_hour(0), 70);
  for (int i = 0; i < 1000; ++i)
    hour.add({Series::PUBLISHED, name, name, name, name + std::to_string(i)}, at_hour(0), 1);

  ASSERT_TRUE(write_week_hour(dir.path(), hour.encode()).ok());
  EXPECT_TRUE(view_of(dir.path(), at_hour(0), 1).contains("celsius"));
}

TEST(Week, TheFirstFormatIsRead) {
  EXPECT_EQ(view_of("tests/data/week-1", at_hour(1), 1),
            R"({"Start":1800000000,"Step":600,"Series":[{"Kind":"published","Name":"rate","Namespace":"default",)"
            R"("AllocName":"rig.rig[0]","Task":"mine","Values":[1,2,null,4,5,6.5,null]}]})");
}

}  // namespace
}  // namespace steppe::client
