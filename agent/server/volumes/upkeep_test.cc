#include "agent/server/volumes/upkeep.h"
#include "agent/server/core/item_batch.h"

#include "agent/server/test_cluster.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;

class StickyClaims : public testing::Test {
 protected:
  StickyClaims() {
    cluster_.make_keys();
    node_id_ = cluster_.add_node();

    schema::NodeRegisterRequest request;
    schema::Node& node = *request.mutable_node();
    if (const auto known = volumes::find_node(cluster_.snapshot(), node_id_)) node = known->decode();
    node.set_secret_id("secret-" + node_id_);
    (*node.mutable_host_volumes())["data"].set_id("v1");
    cluster_.call<Method::kNodeRegister>(request);
    cluster_.settle();
  }

  io::Task<void> store(schema::ItemWrite write) {
    VolumeContext context(cluster_.server->core());
    const auto stored = co_await context.commit(std::move(write));
    EXPECT_TRUE(stored.ok());
  }

  // The new volume starts the upkeep's pause, within which the job is placed and reported.
  void run_job_unseen(const std::string& status) {
    cluster_.log.delay = 1us;
    schema::HostVolume volume;
    volume.set_namespace_("default");
    volume.set_id("v1");
    volume.set_name("data");
    volume.set_node_id(node_id_);
    volume.set_state("ready");
    schema::VolumeCapability& capability = *volume.add_requested_capabilities();
    capability.set_access_mode("single-node-writer");
    capability.set_attachment_mode("file-system");
    cluster_.run(store(tables::kHostVolumes.put("v1", volume, 0)));

    schema::Job job = test_job("short", 1, "batch");
    schema::VolumeRequest& request = (*job.mutable_task_groups(0)->mutable_volumes())["v"];
    request.set_name("v");
    request.set_type("host");
    request.set_source("data");
    request.set_sticky(true);
    cluster_.call<Method::kJobRegister>(registration(job));
    ASSERT_TRUE(cluster_.loop.run_until([&] { return !cluster_.allocs("short").empty(); }, 1s));

    cluster_.report(node_id_, cluster_.allocs("short")[0].id(), status);
    ASSERT_TRUE(claims().empty());
  }

  void change_leader() {
    cluster_.run(cluster_.server->revoke());
    cluster_.server->establish();
    cluster_.settle();
  }

  std::vector<schema::StickyClaim> claims() { return tables::kStickyClaims.list(cluster_.snapshot()); }

  void expect_claim() {
    ASSERT_EQ(claims().size(), 1U);
    EXPECT_EQ(claims()[0].volume_id(), "v1");
    EXPECT_EQ(claims()[0].alloc_name(), "short.web[0]");
  }

  TestCluster cluster_;
  std::string node_id_;
};

TEST_F(StickyClaims, AnAllocationThatEndsAtOnceGetsOne) {
  run_job_unseen("complete");
  cluster_.settle();
  expect_claim();
}

TEST_F(StickyClaims, TheNextLeaderWritesOneThatWasMissed) {
  run_job_unseen("running");
  change_leader();
  expect_claim();
}

TEST_F(StickyClaims, AChangeOfAnotherClaimHidesNoneFromTheNextLeader) {
  cluster_.run(store(tables::kClaimMark.put("examined", std::to_string(cluster_.snapshot().index()))));
  cluster_.settle();
  run_job_unseen("running");

  cluster_.run(store(tables::kStickyClaims.put("other", {})));
  cluster_.run(store(tables::kStickyClaims.erase("other")));
  ASSERT_TRUE(claims().empty());
  change_leader();
  expect_claim();
}

TEST_F(StickyClaims, ADeletedOneStaysDeleted) {
  run_job_unseen("running");
  cluster_.settle();
  ASSERT_NO_FATAL_FAILURE(expect_claim());

  schema::VolumeRemoveRequest request;
  request.set_id(claims()[0].id());
  cluster_.call<Method::kStickyClaimDelete>(request);
  change_leader();
  EXPECT_TRUE(claims().empty());
}

}  // namespace
}  // namespace steppe::server
