#include "agent/monitoring/conditions/image_conditions.h"

#include <gtest/gtest.h>

#include "agent/schema/containers.pb.h"
#include "agent/server/test_cluster.h"

namespace steppe::conditions {

TEST(ImageConditions, AClusterWithTagsIsToldUntilItsOwnerHasChosen) {
  server::TestCluster cluster;
  cluster.make_keys();
  schema::Job job = server::test_job("app");
  cluster.call<endpoint::Method::kJobRegister>(server::registration(job));
  EXPECT_FALSE(has_unpinned_tags(cluster.snapshot()));

  schema::Task& task = *job.mutable_task_groups(0)->mutable_tasks(0);
  task.set_driver("docker");
  (*task.mutable_config())["image"].set_text("redis:7");
  cluster.call<endpoint::Method::kJobRegister>(server::registration(job));
  EXPECT_TRUE(has_unpinned_tags(cluster.snapshot()));

  schema::ContainerSettingsRequest off;
  off.set_pin_images(false);
  cluster.call<endpoint::Method::kContainersSetSettings>(off);
  EXPECT_FALSE(has_unpinned_tags(cluster.snapshot()));
}

}  // namespace steppe::conditions
