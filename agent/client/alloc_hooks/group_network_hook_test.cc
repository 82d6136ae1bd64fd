#include "agent/client/alloc_hooks/group_network_hook.h"

#include "agent/client/alloc_hooks/alloc_test_world.h"

namespace steppe::client::test {
namespace {

class GroupNetworkHookTest : public AllocHookWorld {
 protected:
  GroupNetworkHookTest() {
    merge(alloc_, R"(allocated_resources { shared { ports { label: "http" value: 21000 to: 80 } } })");
  }

  std::unique_ptr<AllocHook> make(const AllocHookContext&) override {
    return make_group_network_hook(input(), &networks_);
  }
};

TEST_F(GroupNetworkHookTest, PrepareReportsTheAddressInside) {
  EXPECT_FALSE(report().network.has_value());
  ASSERT_TRUE(prepare().ok());
  EXPECT_EQ(report().env["NOMAD_ALLOC_ADDR_http"], "172.26.64.2:80");

  networks_.given = {"eth0", "", "fd00::2"};
  EXPECT_EQ(report().env["NOMAD_ALLOC_ADDR_http"], "[fd00::2]:80");
}

TEST_F(GroupNetworkHookTest, AMissingPluginIsRetried) {
  networks_.answer = Error(Code::kNotFound, "no CNI plugin macvlan");
  EXPECT_TRUE(fails_with(prepare(), Code::kUnavailable, "network: no CNI plugin macvlan"));
}

TEST_F(GroupNetworkHookTest, TheAddressIsKnownAgainAfterAKill) {
  ASSERT_TRUE(prepare().ok());
  recover();
  EXPECT_EQ(report().env["NOMAD_ALLOC_IP_http"], "172.26.64.2");
}

TEST_F(GroupNetworkHookTest, ReleaseRemovesTheNamespaceAndMayBeRepeated) {
  ASSERT_TRUE(prepare().ok());
  release();
  release();
  EXPECT_FALSE(networks_.attached);
  EXPECT_TRUE(report().env.empty());
}

}  // namespace
}  // namespace steppe::client::test
