#include "agent/scheduler/hardware/core_ledger.h"

#include <gtest/gtest.h>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/node.pb.h"

namespace steppe::scheduler {
namespace {

using Ids = std::vector<uint64_t>;

// Even ids are on NUMA node 0 and odd ones on node 1. N and N + 8 are the threads of one core.
schema::Node two_sockets() {
  schema::Node node;
  schema::CpuTopology& topology = *node.mutable_node_resources()->mutable_processors()->mutable_topology();
  for (uint64_t id = 0; id < 16; ++id) {
    schema::CpuCore& core = *topology.add_cores();
    core.set_id(id);
    core.set_node_id(id % 2);
    core.set_first_sibling(id % 8);
    core.set_base_speed(2000);
  }

  for (const uint64_t id : {0U, 1U}) {
    topology.add_node_ids(id);
    topology.add_node_memory_mb(4096);
  }
  return node;
}

Ids take(CoreLedger& ledger, int64_t count, int64_t memory_mb = 0) {
  const Ids nodes = ledger.numa_nodes_with_room(count, memory_mb);
  Ids cores = ledger.pick(count, nodes.empty() ? std::nullopt : std::optional(nodes.front()));

  schema::AllocatedTaskResources task;
  task.mutable_cpu()->mutable_reserved_cores()->Assign(cores.begin(), cores.end());
  task.mutable_memory()->set_memory_mb(memory_mb);
  ledger.hold(task);
  return cores;
}

TEST(CoreLedger, FillsOneNumaNodeWithWholeCoresBeforeTheNext) {
  CoreLedger ledger(two_sockets());

  EXPECT_EQ(take(ledger, 4), (Ids{0, 2, 8, 10}));
  EXPECT_EQ(take(ledger, 2), (Ids{4, 12}));
  EXPECT_EQ(take(ledger, 8), (Ids{1, 3, 5, 7, 9, 11, 13, 15}));
  EXPECT_EQ(ledger.free_cores(), 2);
}

TEST(CoreLedger, SharesAPhysicalCoreLast) {
  CoreLedger ledger(two_sockets());

  for (const uint64_t expected : {0U, 2U, 4U, 6U, 8U}) EXPECT_EQ(take(ledger, 1), Ids{expected});
}

TEST(CoreLedger, CountsMemoryWhereTheCoresAre) {
  CoreLedger ledger(two_sockets());

  EXPECT_EQ(take(ledger, 2, 3000), (Ids{0, 8}));
  EXPECT_EQ(take(ledger, 2, 3000), (Ids{1, 9}));
  EXPECT_EQ(ledger.numa_nodes_with_room(2, 3000), Ids{});
  EXPECT_EQ(take(ledger, 2, 1500), (Ids{2, 10}));
}

TEST(CoreLedger, SpansNumaNodesFromTheEmptiest) {
  CoreLedger ledger(two_sockets());
  take(ledger, 2);

  EXPECT_EQ(take(ledger, 10), (Ids{1, 2, 3, 5, 7, 9, 10, 11, 13, 15}));
}

TEST(CoreLedger, TakesFastCoresFirst) {
  schema::Node node;
  for (uint64_t id = 0; id < 4; ++id) {
    schema::CpuCore& core = *node.mutable_node_resources()->mutable_processors()->mutable_topology()->add_cores();
    core.set_id(id);
    core.set_grade(id < 2 ? "efficiency" : "performance");
  }
  CoreLedger ledger(node);

  EXPECT_EQ(take(ledger, 2), (Ids{2, 3}));
}

}  // namespace
}  // namespace steppe::scheduler
