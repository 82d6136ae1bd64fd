#include "agent/client/alloc_hooks/image_use_hook.h"

#include "agent/client/alloc_hooks/alloc_test_world.h"

namespace steppe::client::test {
namespace {

class ImageUseHookTest : public AllocHookWorld {
 protected:
  ImageUseHookTest() {
    task().set_driver("docker");
    images_.users = {kAllocId, "other"};
  }

  std::unique_ptr<AllocHook> make(const AllocHookContext&) override { return make_image_use_hook(input(), &images_); }

  FakeImages images_;
};

TEST_F(ImageUseHookTest, PrepareDoesNotDependOnTheRegistry) {
  images_.answer = Error(Code::kUnavailable, "no route to the registry");
  EXPECT_TRUE(prepare().ok());
}

TEST_F(ImageUseHookTest, ImagesAreKeptOverAKillUntilRelease) {
  recover();
  EXPECT_TRUE(images_.users.contains(kAllocId));
  release();
  EXPECT_THAT(images_.users, testing::ElementsAre("other"));
}

TEST_F(ImageUseHookTest, AGroupWithoutContainersHasNone) {
  task().set_driver("exec");
  EXPECT_EQ(make_image_use_hook(input(), &images_), nullptr);
}

}  // namespace
}  // namespace steppe::client::test
