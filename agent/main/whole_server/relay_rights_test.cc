#include <gmock/gmock.h>

#include "agent/main/whole_server/test_played_cluster.h"

namespace steppe::agent {
namespace {

TEST(RelayRights, OnlyTheIngresssNodeGetsToTheRoutesPort) {
  PlayedCluster cluster(1);
  cluster.register_node(0, "10.1.0.1");
  cluster.run_ingress();
  cluster.add_site(1);
  const std::string alloc =
      cluster.snapshot().allocs_by_node(*NodeId::parse(PlayedCluster::node_id(1))).at(0).id().text();
  const auto open_from = [&](int site, int64_t port) {
    return cluster.open_relay(site, PlayedCluster::node_id(site), alloc, port).message();
  };

  EXPECT_EQ(open_from(0, 8001), "no route has that port");
  cluster.report_service(1, "web", "steppe.https=a.org", "passing");
  EXPECT_EQ(open_from(0, 8001), "its node is not connected to a server");
  EXPECT_EQ(open_from(0, 22), "no route has that port");
  EXPECT_THAT(open_from(1, 8001), testing::HasSubstr("only the node that runs the ingress"));
  EXPECT_EQ(cluster.open_relay(0, PlayedCluster::node_id(1), alloc, 8001).code(), Code::kDenied);
}

}  // namespace
}  // namespace steppe::agent
