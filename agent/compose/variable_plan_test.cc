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

schema::Variable variable_after(const VariablePlan& plan) {
  schema::Variable out;
  out.mutable_items()->insert(plan.items.begin(), plan.items.end());
  *out.mutable_given() = plan.given;
  return out;
}

TEST(VariablePlan, AValueThatWasSetDirectlyStaysUntilTheFilesGiveANewOne) {
  const ItemUse use{{"A", "B"}, {{"A", "B"}}};
  const Items given{{"A", "first"}, {"B", ""}};
  schema::Variable stored = variable_after(plan_keeping_direct_values(given, {}, {}).value());

  (*stored.mutable_items())["A"] = "rotated";
  const VariablePlan same_files = plan_keeping_direct_values(given, stored, use).value();
  EXPECT_EQ(same_files.items, (Items{{"A", "rotated"}, {"B", ""}}));
  EXPECT_EQ(same_files.kept, std::vector<std::string>{"A"});
  EXPECT_EQ(direct_values(given, variable_after(same_files)), (Items{{"A", "rotated"}}));

  const VariablePlan caught_up = plan_keeping_direct_values({{"A", "rotated"}, {"B", ""}}, stored, use).value();
  EXPECT_EQ(caught_up.names.at("A"), "A");
  EXPECT_TRUE(caught_up.kept.empty());

  const Items changed{{"A", "third"}, {"B", ""}};
  const VariablePlan edited = plan_keeping_direct_values(changed, stored, use).value();
  EXPECT_EQ(edited.items.at(edited.names.at("A")), "third");

  // After a revert the job reads A again, and the files still mean their own value.
  const VariablePlan again = plan_keeping_direct_values(changed, variable_after(edited), use).value();
  EXPECT_EQ(again.items.at(again.names.at("A")), "third");
}

TEST(VariablePlan, ANewValueReachesAllVersionsOfAProjectsSecret) {
  Items stored{{"A", "one"}, {"A__2", "two"}, {"A__3", "own"}, {"A__B", "other"}};
  Items of_no_project = stored;
  set_for_all_versions(of_no_project, {}, "A", "new");
  EXPECT_EQ(of_no_project.at("A__2"), "two");

  set_for_all_versions(stored, {"A", "A__3"}, "A", "new");
  EXPECT_EQ(stored, (Items{{"A", "new"}, {"A__2", "new"}, {"A__3", "own"}, {"A__B", "other"}}));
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
