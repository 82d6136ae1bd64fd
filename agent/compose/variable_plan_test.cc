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

TEST(VariablePlan, DropsOnlyHistoryForRoom) {
  const Items stored{{"A", std::string(40'000, 'a')}}, wanted{{"A", std::string(40'000, 'b')}};
  EXPECT_FALSE(plan_variable(wanted, stored, {{"A"}, {{"A"}}}).ok());

  const Result<VariablePlan> plan = plan_variable(wanted, stored, {{}, {{"A"}}});
  ASSERT_TRUE(plan.ok());
  EXPECT_FALSE(plan->items.contains("A"));
}

}  // namespace
}  // namespace steppe::compose
