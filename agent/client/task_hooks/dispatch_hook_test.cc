#include "agent/client/task_hooks/dispatch_hook.h"

#include "agent/client/hooks/hook_test_world.h"

namespace steppe::client::test {
namespace {

class DispatchHookTest : public TaskHookWorld {
 protected:
  DispatchHookTest() {
    alloc_.mutable_job()->set_payload("order 7");
    merge(task(), R"(dispatch_payload { file: "in/${NOMAD_TASK_NAME}" })");
  }

  std::unique_ptr<TaskHook> make(const TaskHookContext& context) override {
    return make_dispatch_hook(context, input());
  }
};

TEST_F(DispatchHookTest, PrepareWritesThePayloadBeneathLocal) {
  ASSERT_TRUE(prepare().ok());
  EXPECT_EQ(read("local/in/web"), "order 7");
}

TEST_F(DispatchHookTest, APathThatLeavesTheAllocationIsRefused) {
  task().mutable_dispatch_payload()->set_file("../../../x");
  const Result<HookOutput> output = prepare();
  ASSERT_FALSE(output.ok());
  EXPECT_THAT(output.error().message(), testing::StartsWith("dispatch_payload"));
  EXPECT_FALSE(std::filesystem::exists(path_of("../../x")));
}

TEST_F(DispatchHookTest, RecoveryAndReleaseLeaveTheTasksFileAlone) {
  start();
  write("local/in/web", "half done");
  recover();
  release();
  EXPECT_EQ(read("local/in/web"), "half done");
}

}  // namespace
}  // namespace steppe::client::test
