#include "agent/volumes/restic/volume_sizes.h"

#include <gtest/gtest.h>

namespace steppe::restic {
namespace {

TEST(VolumeSizes, FilesCountTowardsTheirVolume) {
  VolumeSizes sizes;
  const auto add = [&](const ListedFile& file) { return add_listed_file(file, sizes); };
  for (const char* line :
       {R"({"paths":["/moment"]})", R"({"type":"dir","path":"/empty"})", R"({"type":"file","path":"/db/a","size":3})",
        R"({"type":"file","path":"/db/b/c","size":4})", R"({"type":"file","path":"/dump","size":5000000000})"})
    EXPECT_TRUE(read_listed_file(line, add).ok());
  EXPECT_EQ(sizes, (VolumeSizes{{"/db", 7}, {"/dump", 5'000'000'000}}));
  EXPECT_FALSE(read_listed_file("{", add).ok());
}

// The backups are oldest first, and are named "a", "b" and so on.
std::string spared_of(const std::vector<VolumeSizes>& history) {
  std::vector<schema::Backup> backups;
  SizesByBackup sizes;
  for (const VolumeSizes& volumes : history) {
    const std::string id(1, static_cast<char>('a' + sizes.size()));
    backups.emplace(backups.begin())->set_id(id);
    sizes[id] = volumes;
  }

  std::string ids;
  for (const std::string& id : backups_to_spare(backups, sizes)) ids += id;
  return ids;
}

TEST(VolumeSizes, EachVolumeIsJudgedAlone) {
  const VolumeSizes before{{"/large", 1'000'000}, {"/small", 100}, {"/empty", 0}};
  EXPECT_EQ(spared_of({before, {{"/large", 500'000}, {"/small", 1}}}), "");
  EXPECT_EQ(spared_of({before, {{"/large", 499'999}, {"/small", 1'000'000}}}), "ab");
  EXPECT_EQ(spared_of({before, {{"/large", 2'000'000}}}), "ab");
}

TEST(VolumeSizes, AQueueKeepsThreePairsAndDisplacesNoOtherVolume) {
  std::vector<VolumeSizes> history{{{"/db", 1}}, {}};
  for (const uint64_t bytes : {5U, 9U, 5U, 5U, 5U, 5U}) {
    history.push_back({{"/queue", bytes}});
    history.emplace_back();
  }
  EXPECT_EQ(spared_of(history), "abefklmn");
}

}  // namespace
}  // namespace steppe::restic
