#include "agent/volumes/restic/trial_part.h"

#include <gtest/gtest.h>

#include "init/base/text.h"

namespace steppe::restic {
namespace {

std::vector<TrialPart> one_round(const std::vector<ListedFile>& files, uint64_t max_bytes) {
  std::vector<TrialPart> parts;
  schema::BackupTrialPart wanted;
  wanted.set_bytes(max_bytes);
  do {
    TrialPart& part = parts.emplace_back(wanted);
    for (const ListedFile& file : files) part.add(file);
    wanted.set_first_file(next_trial_file(part.counts()));
  } while (wanted.first_file() != 0);
  return parts;
}

TEST(TrialParts, ARoundHasEachFileOnce) {
  const std::vector<ListedFile> files{{"/v/a/1", 3},   {"/v/a/2", 3},    {"/v/ab/1", 3}, {"/v/ab/2", 3},
                                      {"/v/c/d/1", 3}, {"/v/large", 99}, {"/z", 0}};
  std::vector<std::string> paths;
  for (const TrialPart& part : one_round(files, 10)) paths.push_back(join(part.paths(), " "));
  EXPECT_EQ(join(paths, ", "), "/v/a /v/ab/1, /v/ab/2 /v/c, /v/large, /z");
}

TEST(TrialParts, OnlyALargeDirectoryIsCutByItsNumberOfFiles) {
  std::vector<ListedFile> flat, nested;
  for (int i = 0; i < 9000; ++i) {
    flat.push_back({"/v/" + std::to_string(i)});
    nested.push_back({"/v/" + std::to_string(i / 100) + "/" + std::to_string(i)});
  }
  EXPECT_EQ(one_round(flat, 10).size(), 3U);
  EXPECT_EQ(one_round(nested, 10).size(), 1U);
}

TEST(TrialParts, APatternMatchesOddNames) { EXPECT_EQ(include_pattern("/a[0]*\\\uFFFD"), R"(/a\[0\]\*\\?)"); }

}  // namespace
}  // namespace steppe::restic
