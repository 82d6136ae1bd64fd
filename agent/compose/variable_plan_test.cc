#include "agent/compose/variable_plan.h"

#include <gtest/gtest.h>

namespace steppe::compose {
namespace {

TEST(VariablePlan, FindsTheItemsOfBlocksAndTemplates) {
  EXPECT_EQ(items_read_by(R"(${secret.compose.A__2} {{ with nomadVar "p" }}{{ .file_b.Value }} ${secret.compose.)"),
            (ItemNames{"A__2", "file_b"}));
}

TEST(VariablePlan, NeverChangesAnItemThatAVersionReads) {
  const ItemUse use{{"A", "B"}, {{"A__2", "B"}, {"A", "B"}}};
  const Items stored{{"A", "one"}, {"B", "same"}, {"unused", "x"}};
  const Result<VariablePlan> changed = plan_variable({{"A", "three"}, {"B", "same"}}, stored, use);
  ASSERT_TRUE(changed.ok());
  EXPECT_EQ(changed->names, (Items{{"A", "A__3"}, {"B", "B"}}));
  EXPECT_EQ(changed->items, (Items{{"A", "one"}, {"A__3", "three"}, {"B", "same"}}));

  const Result<VariablePlan> back = plan_variable({{"A", "one"}}, changed->items, use);
  ASSERT_TRUE(back.ok());
  EXPECT_EQ(back->names.at("A"), "A");
}

TEST(VariablePlan, AValueThatWasSetDirectlyStaysUntilTheFilesGiveANewOne) {
  const ItemUse use{{"A", "B"}, {{"A", "B"}}};
  const Items given{{"A", "123456789"}, {"B", ""}};
  Items stored = plan_keeping_direct_values(given, {}, {}).value().items;
  EXPECT_EQ(stored, (Items{{"A", "123456789"}, {"B", ""}, {"steppe_given", "A e3069283 A\nB 00000000 B\n"}}));

  stored["A"] = "rotated";
  const VariablePlan same_files = plan_keeping_direct_values(given, stored, use).value();
  EXPECT_EQ(same_files.items, stored);
  EXPECT_EQ(same_files.kept, std::vector<std::string>{"A"});

  const VariablePlan caught_up = plan_keeping_direct_values({{"A", "rotated"}, {"B", ""}}, stored, use).value();
  EXPECT_EQ(caught_up.names.at("A"), "A");
  EXPECT_TRUE(caught_up.kept.empty());

  const VariablePlan edited = plan_keeping_direct_values({{"A", "third"}, {"B", ""}}, stored, use).value();
  EXPECT_EQ(edited.items.at(edited.names.at("A")), "third");

  // After a revert the job reads A again, and the files still mean their own value.
  const VariablePlan again = plan_keeping_direct_values({{"A", "third"}, {"B", ""}}, edited.items, use).value();
  EXPECT_EQ(again.items.at(again.names.at("A")), "third");
}

TEST(VariablePlan, ANewValueReachesAllVersionsOfAProjectsSecret) {
  Items stored{{"A", "one"}, {"A__2", "two"}, {"A__3", "own"}, {"A__B", "other"}};
  Items of_no_project = stored;
  set_for_all_versions(of_no_project, "A", "new");
  EXPECT_EQ(of_no_project.at("A__2"), "two");

  const std::string record = "A e3069283 A__2\nA__3 - A__3\n";
  stored["steppe_given"] = record;
  set_for_all_versions(stored, "A", "new");
  EXPECT_EQ(stored,
            (Items{{"A", "new"}, {"A__2", "new"}, {"A__3", "own"}, {"A__B", "other"}, {"steppe_given", record}}));
  EXPECT_EQ(plan_keeping_direct_values({{"A", "123456789"}}, stored, {}).value().names.at("A"), "A__2");
}

TEST(VariablePlan, AValueCannotTakeTheNameOfTheRecord) {
  const VariablePlan plan = plan_keeping_direct_values({{"steppe_given", "mine"}}, {}, {}).value();
  EXPECT_EQ(plan.items.at(plan.names.at("steppe_given")), "mine");
}

TEST(VariablePlan, DropsOnlyHistoryForRoom) {
  const Items stored{{"A", std::string(40'000, 'a')}}, wanted{{"A", std::string(40'000, 'b')}};
  EXPECT_FALSE(plan_variable(wanted, stored, {{"A"}, {{"A"}}}).ok());

  const Result<VariablePlan> plan = plan_variable(wanted, stored, {{}, {{"A"}}});
  ASSERT_TRUE(plan.ok());
  EXPECT_FALSE(plan->items.contains("A"));
}

}  // namespace
}  // namespace steppe::compose
