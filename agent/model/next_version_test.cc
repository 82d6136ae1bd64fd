#include "agent/model/next_version.h"

#include <gtest/gtest.h>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::model::next_version_test {

schema::TaskGroup group_with(const std::string& image) {
  schema::TaskGroup group;
  group.add_tasks()->set_driver("docker");
  (*group.mutable_tasks(0)->mutable_config())["image"].set_text(image);
  return group;
}

TEST(NextVersion, ARequestReplacesTheLastAndLeavesTheStatusLast) {
  schema::Allocation alloc;
  alloc.add_alloc_states()->set_value("unknown");
  EXPECT_FALSE(asked_version(alloc));

  ask_for_version(alloc, 3, {});
  ask_for_version(alloc, 4, {});
  EXPECT_EQ(asked_version(alloc), 4U);
  ASSERT_EQ(alloc.alloc_states_size(), 2);
  EXPECT_EQ(alloc.alloc_states(1).value(), "unknown");
}

TEST(NextVersion, OnlyAnImageThatMayDifferOrAnArtifactIsADownload) {
  EXPECT_FALSE(needs_downloads(group_with("host:5000/app:1"), group_with("host:5000/app:1")));
  EXPECT_TRUE(needs_downloads(group_with("app:1"), group_with("app:2")));
  for (const char* moving : {"host:5000/app", "app:latest", "app:${TAG}"})
    EXPECT_TRUE(needs_downloads(group_with(moving), group_with(moving))) << moving;

  schema::TaskGroup group = group_with("app:1");
  group.mutable_tasks(0)->add_artifacts();
  EXPECT_TRUE(needs_downloads(group, group));
}

}  // namespace steppe::model::next_version_test
