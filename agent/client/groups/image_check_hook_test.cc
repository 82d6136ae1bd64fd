#include "agent/client/groups/image_check_hook.h"

#include "agent/client/hooks/hook_test_world.h"
#include "agent/model/groups/task_check.h"
#include "agent/model/settings/job_settings.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client::test {
namespace {

class ImageCheckHookTest : public TaskHookWorld {
 protected:
  ImageCheckHookTest() {
    task().set_driver("docker");
    facts_.driver.isolation = drivers::Isolation::kImage;
    facts_.container.emplace().process.health = command_;
  }

  std::unique_ptr<TaskHook> make(const TaskHookContext& context) override {
    return make_image_check_hook(context, input(), checks_);
  }

  const drivers::HealthCommand command_{{"/bin/sh", "-c", "exit 1"}, 1'000'000'000, 0, 2};
  const std::shared_ptr<ImageChecks> checks_ = std::make_shared<ImageChecks>();
};

TEST_F(ImageCheckHookTest, AnUnusedCheckIsNamedOnce) {
  start();
  facts_.prepared_once = true;
  start();
  EXPECT_EQ(events_with("HEALTHCHECK is not run"), 1U);
  EXPECT_TRUE(checks_->empty());
}

TEST_F(ImageCheckHookTest, TheNextAgentKnowsTheCheck) {
  (*task().mutable_meta())[job_settings::kCheck.key] = "image";
  start();
  EXPECT_EQ(read("private/healthcheck.json"),
            kernel::read_host_file("tests/data/containers-1/healthcheck.json").value());

  kill_agent();
  EXPECT_TRUE(checks_->empty());
  recover();
  EXPECT_EQ(checks_->at({kAllocId, "web"}), command_);
}

}  // namespace
}  // namespace steppe::client::test
