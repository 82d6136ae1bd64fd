#include "agent/client/task_hooks/csi_plugin_hook.h"

#include "agent/client/context/task_plugins.h"
#include "agent/client/hooks/hook_test_world.h"

namespace steppe::client::test {
namespace {

class FakePlugins final : public TaskPlugins {
 public:
  explicit FakePlugins(io::Loop& loop) : loop_(loop) {}

  std::string endpoint(const Request&) const override { return "unix:///csi/csi.sock"; }

  Result<std::vector<drivers::Mount>> prepare(const Request&) override {
    STEPPE_TRY_VOID(directories);
    std::vector<drivers::Mount> mounts;
    mounts.push_back({.destination = "/csi"});
    return mounts;
  }

  io::Task<Result<>> supervise(Request, std::stop_token stop) override {
    if (!health.ok()) co_return health;
    offered = true;
    const Result<> ended = co_await io::sleep_for(loop_, 24h, stop);
    offered = false;
    co_return ended;
  }

  Result<> directories, health;
  bool offered = false;

 private:
  io::Loop& loop_;
};

class CsiPluginHookTest : public TaskHookWorld {
 protected:
  CsiPluginHookTest() { merge(task(), "csi_plugin_config {}"); }

  std::unique_ptr<TaskHook> make(const TaskHookContext& context) override {
    return make_csi_plugin_hook(context, input(), &plugins_);
  }

  FakePlugins plugins_{loop_};
};

TEST_F(CsiPluginHookTest, PrepareGivesTheEndpointAndItsMount) {
  const Result<HookOutput> output = prepare();
  ASSERT_TRUE(output.ok());
  EXPECT_EQ(env_.variables["CSI_ENDPOINT"], "unix:///csi/csi.sock");
  EXPECT_EQ(output->mounts.at(0).destination, "/csi");
}

TEST_F(CsiPluginHookTest, DirectoriesThatCannotBeMadeAreRetried) {
  plugins_.directories = Error(Code::kDenied, "read-only file system");
  EXPECT_TRUE(fails_with(prepare(), Code::kUnavailable, "read-only"));
}

TEST_F(CsiPluginHookTest, APluginThatStaysUnhealthyFailsItsTask) {
  plugins_.health = Error(Code::kTimeout, "no answer to Probe");
  start();
  EXPECT_THAT(failures_, testing::ElementsAre(testing::HasSubstr("no answer to Probe")));
}

TEST_F(CsiPluginHookTest, ThePluginIsOfferedAgainAfterAKill) {
  start();
  EXPECT_TRUE(recover().variables.contains("CSI_ENDPOINT"));
  loop_.run_for(1s);
  EXPECT_TRUE(plugins_.offered);
  EXPECT_TRUE(failures_.empty());
}

TEST_F(CsiPluginHookTest, ReleaseWithdrawsThePluginWithoutAFailure) {
  start();
  ASSERT_TRUE(plugins_.offered);
  release();
  EXPECT_FALSE(plugins_.offered);
  EXPECT_TRUE(failures_.empty());
}

}  // namespace
}  // namespace steppe::client::test
