#include "agent/client/task_hooks/network_hook.h"

#include "agent/client/containers/containers_test_fakes.h"
#include "agent/client/hooks/hook_test_world.h"

namespace steppe::client::test {
namespace {

class NetworkHookTest : public TaskHookWorld {
 protected:
  NetworkHookTest() { networks_.attached = true; }

  std::unique_ptr<TaskHook> make(const TaskHookContext& context) override {
    return make_network_hook(context, &networks_);
  }

  FakeNetworks networks_;
};

TEST_F(NetworkHookTest, AProcessGetsTheNamespaceAndItsOwnResolvConf) {
  const Result<HookOutput> output = prepare();
  ASSERT_TRUE(output.ok());
  EXPECT_TRUE(output->network_namespace.has_value());
  ASSERT_EQ(output->mounts.size(), 1u);
  EXPECT_EQ(output->mounts[0].destination, "/etc/resolv.conf");
  EXPECT_TRUE(output->mounts[0].read_only);
}

TEST_F(NetworkHookTest, AContainerOnTheHostsNetworkGetsNoNamespace) {
  networks_.attached = false;
  facts_.container = drivers::Container();
  const Result<HookOutput> output = prepare();
  ASSERT_TRUE(output.ok());
  EXPECT_FALSE(output->network_namespace.has_value());
  EXPECT_EQ(output->container.value_or(drivers::Container()).hostname, "in-group");
}

TEST_F(NetworkHookTest, ATakenPortIsRetried) {
  networks_.answer = Error(Code::kExists, "port 80 is in use");
  EXPECT_TRUE(fails_with(prepare(), Code::kUnavailable, "port 80"));
}

TEST_F(NetworkHookTest, RecoveryAndReleaseLeaveTheNamespaceToTheAllocation) {
  start();
  recover();
  release();
  EXPECT_EQ(networks_.joins, 1);
  EXPECT_TRUE(networks_.attached);
}

}  // namespace
}  // namespace steppe::client::test
