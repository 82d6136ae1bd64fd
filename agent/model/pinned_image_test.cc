#include "agent/model/pinned_image.h"

#include <gtest/gtest.h>

#include "agent/schema/job.pb.h"

namespace steppe::model {
namespace {

schema::Job job_with_image(const std::string& image) {
  schema::Job job;
  schema::Task& task = *job.add_task_groups()->add_tasks();
  task.set_driver("docker");
  (*task.mutable_config())["image"].set_text(image);
  return job;
}

TEST(PinnedImage, ARevertPinsOnlyTheTagThatWasRedeployed) {
  schema::Job current = job_with_image("host:5000/web");
  schema::Task& task = *current.mutable_task_groups(0)->mutable_tasks(0);
  pin_image(task, "two", "one");
  pin_image(task, "three", "two");
  EXPECT_EQ(image_of(task), "host:5000/web:latest@three");

  for (const auto& [written, reverted] : {std::pair{"host:5000/web", "host:5000/web:latest@one"},
                                          {"host:5000/web:latest@two", "host:5000/web:latest@two"},
                                          {"host:5000/web:1", "host:5000/web:1"}}) {
    schema::Job earlier = job_with_image(written);
    pin_former_images(current, earlier);
    EXPECT_EQ(image_of(earlier.task_groups(0).tasks(0)), reverted);
  }
}

TEST(PinnedImage, ADigestAloneIsNoTag) {
  EXPECT_FALSE(has_tag("host:5000/web@sha256:1"));
  EXPECT_TRUE(has_tag("web:1@sha256:1"));
}

}  // namespace
}  // namespace steppe::model
