#include "agent/server/nodes/update_batcher.h"

#include "agent/server/test_cluster.h"

namespace steppe::server {
namespace {

io::Task<void> report_to(UpdateBatcher& batcher, const schema::AllocUpdateRequest& request) {
  const auto index = co_await batcher.add(request);
  EXPECT_TRUE(index.ok());
}

TEST(UpdateBatcher, FewReportsAreAnEntryEachAndManyShareTheirs) {
  TestCluster cluster;
  schema::AllocUpdateRequest request;
  request.set_node_id(cluster.add_node());
  cluster.call<endpoint::Method::kJobRegister>(registration(test_job("web", 1, "batch")));
  cluster.settle();
  request.add_alloc()->set_id(cluster.allocs("web").at(0).id());
  request.mutable_alloc(0)->set_client_status("running");
  UpdateBatcher batcher(cluster.server->core());
  // Twenty reports in each period.
  const auto entries_for = [&](int reports) {
    const size_t before = cluster.log.entries.size();
    for (int i = 0; i < reports; ++i) {
      io::start_root(cluster.loop, report_to(batcher, request), [] {});
      cluster.run_for(Settings().update_batch / 20);
    }
    cluster.run_for(std::chrono::seconds(1));
    return cluster.log.entries.size() - before;
  };
  EXPECT_EQ(entries_for(6), 6u);
  EXPECT_LE(entries_for(400), 30u);
  EXPECT_EQ(entries_for(6), 6u);
  cluster.run(batcher.stop());
}

}  // namespace
}  // namespace steppe::server
