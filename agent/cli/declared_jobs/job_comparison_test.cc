#include "agent/cli/declared_jobs/job_comparison.h"

#include <gtest/gtest.h>

#include "agent/model/pinned_image.h"

namespace steppe::cli::declared {
namespace {

schema::Job job_with_image(const std::string& image) {
  schema::Job job;
  schema::Task& task = *job.add_task_groups()->add_tasks();
  task.set_driver("docker");
  (*task.mutable_config())["image"].set_text(image);
  return job;
}

TEST(JobComparison, ARedeployedDigestStaysUntilTheFileNamesAnotherImage) {
  schema::Job stored = job_with_image("app");
  model::pin_image(*stored.mutable_task_groups(0)->mutable_tasks(0), "sha256:2", "sha256:1");

  for (const std::string image : {"app", "app:2", "app:latest@sha256:3"}) {
    schema::Job wanted = job_with_image(image);
    keep_digests(stored, wanted);
    EXPECT_TRUE(is_same_job(wanted, image == "app" ? stored : job_with_image(image))) << image;
  }
}

TEST(JobComparison, AScaledCountStaysUntilTheFileChangesIt) {
  schema::TaskGroupScaleStatus scale;
  scale.set_desired(5);
  EXPECT_FALSE(keeps_scaled_count(scale, 2, 2));

  schema::ScalingEvent& event = *scale.add_events();
  event.set_previous_count(2);
  event.set_count(5);
  EXPECT_TRUE(keeps_scaled_count(scale, 2, 2));
  EXPECT_TRUE(keeps_scaled_count(scale, 2, std::nullopt));
  EXPECT_FALSE(keeps_scaled_count(scale, 3, 2));
  EXPECT_FALSE(keeps_scaled_count(scale, 3, std::nullopt));

  scale.set_desired(4);  // by a later `job run`
  EXPECT_FALSE(keeps_scaled_count(scale, 2, std::nullopt));
}

}  // namespace
}  // namespace steppe::cli::declared
