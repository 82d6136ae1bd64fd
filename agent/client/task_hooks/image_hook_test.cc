#include "agent/client/task_hooks/image_hook.h"

#include "agent/client/containers/containers_test_fakes.h"
#include "agent/client/hooks/hook_test_world.h"
#include "drivers/api/container_config.h"

namespace steppe::client::test {
namespace {

class ImageHookTest : public TaskHookWorld {
 protected:
  ImageHookTest() {
    const auto config = std::make_shared<drivers::ContainerConfig>();
    config->image = "redis:7";
    facts_.driver.isolation = drivers::Isolation::kImage;
    facts_.container = drivers::Container{.space = "default", .config = config};
  }

  std::unique_ptr<TaskHook> make(const TaskHookContext& context) override {
    return make_image_hook(context, input(), &images_);
  }

  FakeImages images_;
};

TEST_F(ImageHookTest, PrepareAddsTheImageToTheContainer) {
  const Result<HookOutput> output = prepare();
  ASSERT_TRUE(output.ok());
  const drivers::Container container = output->container.value_or(drivers::Container());
  EXPECT_THAT(container.layers, testing::ElementsAre("/layers/1", "/layers/2"));
  EXPECT_THAT(container.process.command, testing::ElementsAre("serve"));
  EXPECT_EQ(container.space, "default");
  EXPECT_EQ(events_with("Downloading image redis:7"), 1u);
}

TEST_F(ImageHookTest, AMissingImageIsRetriedAndAWrongNameIsNot) {
  images_.answer = Error(Code::kNotFound, "manifest unknown");
  EXPECT_TRUE(fails_with(prepare(), Code::kUnavailable, "manifest unknown"));
  images_.answer = Error(Code::kInvalid, "not an image's name");
  EXPECT_TRUE(fails_with(prepare(), Code::kInvalid));
}

TEST_F(ImageHookTest, RecoveryAsksNoRegistry) {
  start();
  recover();
  loop_.run_for(1s);
  EXPECT_EQ(events_with("Downloading"), 1u);
}

TEST_F(ImageHookTest, ReleaseLeavesTheImageToTheAllocation) {
  start();
  release();
  EXPECT_THAT(images_.users, testing::ElementsAre(kAllocId));
}

}  // namespace
}  // namespace steppe::client::test
