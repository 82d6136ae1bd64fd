#include "agent/client/task_hooks/consul_hook.h"

#include "agent/client/task_sources/sources_test_world.h"

namespace steppe::client::test {
namespace {

class ConsulHookTest : public SourcesWorld {
 protected:
  ConsulHookTest() { catalog_.acls = true; }

  std::unique_ptr<TaskHook> make(const TaskHookContext& context) override {
    return make_consul_hook(context, input(), new_sources(context), &catalog_);
  }
};

TEST_F(ConsulHookTest, PrepareGivesTheTokenAndTheAddressOfANativeService) {
  merge(group(), R"(services { name: "api" provider: "consul" connect { native: true } })");
  ASSERT_TRUE(prepare().ok());
  EXPECT_EQ(env_.variables["CONSUL_HTTP_TOKEN"], "default-1");
  EXPECT_EQ(env_.variables["CONSUL_HTTP_ADDR"], "127.0.0.1:8500");
}

TEST_F(ConsulHookTest, TheJobsOwnTokenStays) {
  merge(task(), R"(consul {} env { key: "CONSUL_HTTP_TOKEN" value: "mine" })");
  ASSERT_TRUE(prepare().ok());
  EXPECT_TRUE(env_.variables.empty());
}

TEST_F(ConsulHookTest, WithoutServersOnlyATaskThatAsksForATokenWaits) {
  servers_.answer = away_;
  merge(task(), R"(services { name: "api" provider: "consul" })");
  ASSERT_TRUE(prepare().ok());
  EXPECT_EQ(events_with("Starting without CONSUL_HTTP_TOKEN"), 1u);

  merge(task(), "consul {}");
  const auto pending = begin_prepare();
  loop_.run_for(5min);
  EXPECT_FALSE(pending->has_value());
  servers_.answer = {};
  ASSERT_TRUE(finish(pending).ok());
  EXPECT_EQ(env_.variables["CONSUL_TOKEN"], "default-1");
}

TEST_F(ConsulHookTest, AfterAKillTemplatesWaitForTheToken) {
  merge(task(), "consul {} templates {}");
  start();
  servers_.answer = away_;
  EXPECT_TRUE(recover().incomplete);

  servers_.answer = {};
  loop_.run_for(1min);
  EXPECT_FALSE(env_.incomplete);
  EXPECT_TRUE(env_.variables.contains("CONSUL_HTTP_TOKEN"));
}

TEST_F(ConsulHookTest, ReleaseEndsTheWaitForTheServers) {
  merge(task(), "consul {} templates {}");
  servers_.answer = away_;
  recover();
  loop_.run_for(1min);
  release();
  EXPECT_EQ(scope_->running(), 0u);
}

}  // namespace
}  // namespace steppe::client::test
