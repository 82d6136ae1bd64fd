#include "agent/client/floating/contenders.h"

#include <gtest/gtest.h>

#include "agent/schema/alloc.pb.h"

namespace steppe::floating {
namespace {

using enum Progress;
using enum Standing;

// The first letter of `id` is the group.
Contender contender(const std::string& id, Standing standing, Progress progress) {
  schema::Allocation alloc;
  alloc.set_id(id);
  alloc.set_task_group(id.substr(0, 1));
  return {std::make_shared<schema::Allocation>(alloc), {.rank = {standing}, .progress = progress}};
}

std::string leader_ids(const std::vector<Contender>& all) {
  std::string ids;
  for (const Contender& one : leaders_among(all)) ids += one.alloc->id() + " ";
  return ids;
}

TEST(Contenders, AStoppingAllocationLeadsUntilItsSuccessorServes) {
  const Contender other = contender("b1", kRegular, kServing), old = contender("a1", kStopping, kRunning);
  EXPECT_EQ(leader_ids({contender("a2", kRegular, kRunning), other, old}), "a1 b1 ");
  EXPECT_EQ(leader_ids({contender("a2", kRegular, kServing), other, old}), "a2 b1 ");
  EXPECT_EQ(leader_ids({contender("a2", kRegular, kRunning), contender("a1", kStopping, kStarting)}), "a2 ");
  // The order to stop may arrive after the successor.
  EXPECT_EQ(leader_ids({contender("a2", kRegular, kStarting), contender("a1", kRegular, kServing)}), "a1 ");
  EXPECT_EQ(leader_ids({contender("a1", kRegular, kRunning), contender("a2", kCanary, kServing)}), "a1 ");
}

TEST(Contenders, ANodeServesWhenAllGroupsDo) {
  const auto progress = [](Progress first, Progress second, Standing standing = kRegular) {
    return joint_candidacy({contender("a", kRegular, first), contender("b", standing, second)}).progress;
  };
  EXPECT_EQ(progress(kStarting, kStarting), kStarting);
  EXPECT_EQ(progress(kStarting, kServing), kRunning);
  EXPECT_EQ(progress(kServing, kStarting), kRunning);
  EXPECT_EQ(progress(kServing, kServing), kServing);
  EXPECT_EQ(progress(kServing, kStarting, kStopping), kServing);
}

}  // namespace
}  // namespace steppe::floating
