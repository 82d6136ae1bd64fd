#include "agent/model/devices/device_asks.h"

#include <gtest/gtest.h>

#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {
namespace {

TEST(DeviceAsks, TheKeyNamesBlocksOfItsOwnTask) {
  schema::Job job;
  schema::Task& task = *job.add_task_groups()->add_tasks();
  for (const char* name : {"amd/gpu", "nvidia/gpu", "serial"}) task.mutable_resources()->add_devices()->set_name(name);

  (*task.mutable_meta())[job_settings::kAllDevices.key] = "amd/gpu, nvidia/gpu";
  EXPECT_TRUE(check_device_asks(job).ok());
  EXPECT_TRUE(asks_for_all(task, task.resources().devices(1)));
  EXPECT_FALSE(asks_for_all(task, task.resources().devices(2)));

  for (const char* wrong : {"gpu", "true"}) {
    (*task.mutable_meta())[job_settings::kAllDevices.key] = wrong;
    EXPECT_TRUE(check_device_asks(job).error().message().contains("need exactly one block device")) << wrong;
  }
}

}  // namespace
}  // namespace steppe::model
