#include "agent/client/task_hooks/volume_hook.h"

#include <fcntl.h>

#include "agent/client/context/task_volumes.h"
#include "agent/client/hooks/hook_test_world.h"
#include "drivers/api/container_config.h"

namespace steppe::client::test {
namespace {

class VolumeHookTest : public TaskHookWorld, public TaskVolumes {
 protected:
  VolumeHookTest() {
    facts_.driver.mounts = true;
    merge(group(), R"(volumes { key: "data" value { type: "host" source: "share" } })");
    merge(task(), R"(volume_mounts { volume: "data" destination: "/srv/${NOMAD_TASK_NAME}" }
                     volume_mounts { volume: "data" destination: "/ro" read_only: true
                                     propagation_mode: "host-to-task" })");
  }

  std::unique_ptr<TaskHook> make(const TaskHookContext& context) override {
    return make_volume_hook(context, input(), *this);
  }

  io::Task<Result<Opened>> open(Request request, std::stop_token stop) override {
    ++opens_;
    bound_paths_ = request.bound_paths;
    if (hangs_) {
      request.report_wait("data", "the share does not answer");
      STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop_, 24h, stop));
    }

    Opened opened;
    opened["data"].source = kernel::Fd(::open(base_.c_str(), O_PATH | O_CLOEXEC));
    co_return opened;
  }

  int opens_ = 0;
  bool hangs_ = false;
  std::vector<std::string> bound_paths_;
};

TEST_F(VolumeHookTest, PrepareGivesOneMountForEachBlock) {
  const Result<HookOutput> output = prepare();
  ASSERT_TRUE(output.ok());
  ASSERT_EQ(output->mounts.size(), 2u);
  EXPECT_EQ(output->mounts[0].destination, "/srv/web");
  EXPECT_FALSE(output->mounts[0].read_only);
  EXPECT_TRUE(output->mounts[1].read_only);
  EXPECT_EQ(output->mounts[1].propagation, drivers::Mount::Propagation::kHostToTask);
}

TEST_F(VolumeHookTest, AReadOnlyVolumeIsSoInEachMount) {
  group().mutable_volumes()->at("data").set_read_only(true);
  EXPECT_TRUE(prepare()->mounts.at(0).read_only);
}

TEST_F(VolumeHookTest, TheHostPathsOfAContainerAreWaitedForToo) {
  const auto config = std::make_shared<drivers::ContainerConfig>();
  config->mounts = {{.source = "/mnt/nas"}, {.source = "local/conf"}};
  facts_.container = drivers::Container{.config = config};
  ASSERT_TRUE(prepare().ok());
  EXPECT_THAT(bound_paths_, testing::ElementsAre("/mnt/nas"));
}

TEST_F(VolumeHookTest, WhatTheJobGetsWrongIsFinal) {
  facts_.driver.mounts = false;
  EXPECT_TRUE(fails_with(prepare(), Code::kUnsupported, "cannot mount volumes"));
  task().mutable_volume_mounts(0)->set_volume("logs");
  EXPECT_TRUE(fails_with(prepare(), Code::kInvalid, "the group has no such volume"));
}

TEST_F(VolumeHookTest, RecoveryDoesNotTouchTheShare) {
  start();
  hangs_ = true;
  recover();
  EXPECT_EQ(opens_, 1);
}

TEST_F(VolumeHookTest, ReleaseEndsTheWaitForAHungShare) {
  hangs_ = true;
  const auto pending = begin_prepare();
  loop_.run_for(1min);
  EXPECT_EQ(events_with("the share does not answer"), 1u);

  release();
  EXPECT_TRUE(fails_with(finish(pending), Code::kCancelled));
}

}  // namespace
}  // namespace steppe::client::test
