#include <gmock/gmock.h>

#include "agent/scheduler/holders/file_holders.h"
#include "agent/scheduler/test_cluster.h"

namespace steppe::scheduler {
namespace {

struct FixedHolders final : FileHolders {
  std::map<NodeId, uint64_t> bytes_held(const schema::Job&, const schema::TaskGroup&) const override { return bytes; }
  std::map<NodeId, uint64_t> bytes;
};

// Bin packing alone prefers the small node.
class GroupFilesTest : public testing::Test {
 protected:
  GroupFilesTest() { cluster_.file_holders = holders_; }

  std::string add_node(const std::string& rack, int64_t memory_mb) {
    return cluster_.add_node([&](schema::Node& node) {
      node.mutable_node_resources()->mutable_memory()->set_memory_mb(memory_mb);
      (*node.mutable_meta())["rack"] = rack;
    });
  }
  void hold(const std::string& node, uint64_t bytes) { holders_->bytes[*NodeId::parse(node)] = bytes; }

  std::multiset<std::string> place(const schema::Job& job) {
    cluster_.run(cluster_.submit(job));
    std::multiset<std::string> nodes;
    for (const schema::Allocation& alloc : cluster_.live(job.id())) nodes.insert(alloc.node_id());
    return nodes;
  }

  TestCluster cluster_;
  const std::shared_ptr<FixedHolders> holders_ = std::make_shared<FixedHolders>();
  const std::string small_ = add_node("a", 1000), large_ = add_node("b", 8000), third_ = add_node("b", 8000);
};

using testing::ElementsAre;
using testing::UnorderedElementsAre;

TEST_F(GroupFilesTest, TheNodeWithMostOfTheFilesComesBeforeBinPacking) {
  EXPECT_THAT(place(TestCluster::job("before", 1)), ElementsAre(small_));
  hold(third_, 1);
  hold(large_, 2);
  EXPECT_THAT(place(TestCluster::job("after", 1)), ElementsAre(large_));
}

TEST_F(GroupFilesTest, InstancesStillGoToDifferentNodes) {
  hold(large_, 1);
  EXPECT_THAT(place(TestCluster::job("web", 2)), UnorderedElementsAre(large_, small_));
}

TEST_F(GroupFilesTest, AnAffinityComesFirst) {
  hold(large_, 1);
  schema::Job job = TestCluster::job("web", 1);
  schema::Affinity& affinity = *job.add_affinities();
  affinity.set_l_target("${meta.rack}");
  affinity.set_operand("=");
  affinity.set_r_target("a");
  affinity.set_weight(1);
  EXPECT_THAT(place(job), ElementsAre(small_));
}

TEST_F(GroupFilesTest, ASpreadComesFirst) {
  hold(large_, 1);
  hold(third_, 1);
  schema::Job job = TestCluster::job("web", 2);
  schema::Spread& spread = *job.add_spreads();
  spread.set_attribute("${meta.rack}");
  spread.set_weight(1);
  EXPECT_EQ(place(job).count(small_), 1U);
}

TEST_F(GroupFilesTest, AHolderWithoutRoomIsPassedOver) {
  hold(add_node("c", 10), 1);
  EXPECT_THAT(place(TestCluster::job("web", 1)), ElementsAre(small_));
}

}  // namespace
}  // namespace steppe::scheduler
