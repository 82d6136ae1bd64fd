#include "agent/compose/changes/likeness.h"

#include <gtest/gtest.h>

namespace steppe::compose {
namespace {

std::string doubted_commands(const Likeness& likeness) {
  std::string out;
  if (!namesake_doubt(likeness, ProjectChange::kReplace).empty()) out += "up ";
  if (!namesake_doubt(likeness, ProjectChange::kStop).empty()) out += "down ";
  if (!namesake_doubt(likeness, ProjectChange::kDeleteVolumes).empty()) out += "-v";
  return out;
}

TEST(Namesakes, TheMoreACommandDestroysTheMoreMustMatch) {
  Likeness likeness{.folder = Likeness::Folder::kOther, .is_named_by_folder = true, .shared = {"db"}};
  EXPECT_EQ(doubted_commands(likeness), "-v");
  likeness.only_in_job = {"shop"};
  EXPECT_EQ(doubted_commands(likeness), "down -v");
  likeness.with_other_image = {"db"};
  EXPECT_EQ(doubted_commands(likeness), "up down -v");
  likeness.only_in_job.clear();
  EXPECT_EQ(doubted_commands(likeness), "up down -v");
  likeness.with_other_image.clear();
  likeness.has_other_addresses = true;
  EXPECT_EQ(doubted_commands(likeness), "up -v");
  likeness.has_other_addresses = false;
  likeness.only_in_job = {"shop"};
  likeness.only_in_file = {"blog"};
  EXPECT_EQ(doubted_commands(likeness), "up down -v");

  likeness.folder = Likeness::Folder::kSame;
  EXPECT_EQ(doubted_commands(likeness), "");
  likeness.shared.clear();
  EXPECT_EQ(doubted_commands(likeness), "up down -v");
}

TEST(Namesakes, AJobWithoutAFolderIsJudgedByItsServices) {
  Likeness likeness{.is_named_by_folder = true, .shared = {"app", "db"}};
  EXPECT_EQ(doubted_commands(likeness), "");
  likeness.with_other_image = {"app"};
  EXPECT_EQ(doubted_commands(likeness), "down -v");
  likeness.is_named_by_folder = false;
  EXPECT_EQ(doubted_commands(likeness), "");
}

TEST(Namesakes, AStoppedProjectMayBeRewrittenInItsOwnFolder) {
  Likeness likeness{.folder = Likeness::Folder::kSame, .only_in_job = {"db"}, .only_in_file = {"blog"}};
  EXPECT_EQ(namesake_doubt(likeness, ProjectChange::kReplaceStopped), "");
  likeness.folder = Likeness::Folder::kOther;
  EXPECT_NE(namesake_doubt(likeness, ProjectChange::kReplaceStopped), "");
}

TEST(Namesakes, AnOriginIsReadBackFromItsComment) {
  for (const bool is_named_by_folder : {false, true}) {
    const Origin read = Origin::of_source(Origin::of_folder("/a\nb/deploy", is_named_by_folder).comment() + "job {}");
    EXPECT_EQ(read.folder, "/ab/deploy");
    EXPECT_EQ(read.is_named_by_folder, is_named_by_folder);
  }
  EXPECT_EQ(Origin::of_source("job {}\n").folder, "");
}

}  // namespace
}  // namespace steppe::compose
