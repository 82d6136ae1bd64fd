#include "agent/cli/compose/namesakes.h"

#include <gtest/gtest.h>

namespace steppe::cli {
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
  likeness.with_other_image.clear();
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

}  // namespace
}  // namespace steppe::cli
