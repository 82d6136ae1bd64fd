#include "agent/scheduler/shared_networks.h"

#include <gmock/gmock.h>

#include "agent/model/settings/job_settings.h"
#include "agent/scheduler/test_cluster.h"

namespace steppe::scheduler {
namespace {

class SharedNetworks : public testing::Test {
 protected:
  // It needs 256 MB, and prefers the rack.
  static schema::Job project(const char* id, const char* rack, const std::string& shared = "") {
    schema::Job job = TestCluster::job(id, 1);
    (*job.mutable_meta())[job_settings::kTogether.key] = "true";
    (*job.mutable_meta())[job_settings::kNetworking.key] = "docker";
    schema::Affinity& affinity = *job.add_affinities();
    affinity.set_l_target("${meta.rack}");
    affinity.set_operand("=");
    affinity.set_r_target(rack);
    affinity.set_weight(100);

    schema::TaskGroup& group = *job.mutable_task_groups(0);
    group.add_networks()->set_mode("bridge");
    if (!shared.empty()) (*group.mutable_meta())[job_settings::kSharedNetworks.key] = "default:" + shared;
    return job;
  }

  // It has room for two projects.
  std::string add_node(const char* rack) {
    return cluster_.add_node([&](schema::Node& node) {
      node.mutable_node_resources()->mutable_memory()->set_memory_mb(600);
      node.mutable_node_resources()->add_networks()->set_mode("bridge");
      node.mutable_node_resources()->add_node_networks()->set_mode("bridge");
      (*node.mutable_meta())["rack"] = rack;
    });
  }

  std::string node_of(const std::string& id) { return cluster_.live(id).empty() ? "" : cluster_.live(id)[0].node_id(); }
  std::string place(const schema::Job& job) {
    cluster_.run(cluster_.submit(job));
    return node_of(job.id());
  }
  schema::Job stored(const char* id) {
    const state::Snapshot snapshot = cluster_.snapshot();
    const auto view = snapshot.job("default", id);
    return view ? view->decode() : schema::Job();
  }

  void split() {
    ASSERT_EQ(place(project("db", "a", "edge")), a_);
    cluster_.set_eligible(a_, false);
    ASSERT_EQ(place(project("wiki", "b", "edge")), b_);
    cluster_.set_eligible(a_, true);
  }

  TestCluster cluster_;
  const std::string a_ = add_node("a"), b_ = add_node("b");
};

TEST_F(SharedNetworks, AJobGoesToTheNodeOfItsNetworkOrWaits) {
  EXPECT_EQ(place(project("db", "a")), a_);
  EXPECT_EQ(place(project("alone", "b")), b_);
  EXPECT_EQ(place(project("wiki", "b", "db_default")), a_);
  EXPECT_EQ(place(project("third", "b", "db_default")), "");
}

TEST_F(SharedNetworks, TheYoungerJobFollows) {
  split();
  EXPECT_EQ(network_splits(cluster_.snapshot(), stored("db")).at(0).other_job, "wiki");
  for (const char* id : {"db", "wiki"})
    EXPECT_THAT(jobs_to_follow(cluster_.snapshot(), stored(id)), testing::ElementsAre("wiki"));

  for (const char* id : {"db", "wiki"}) {
    cluster_.run(cluster_.evaluation(id, "service", "node-update"));
    EXPECT_EQ(node_of(id), a_);
  }
  EXPECT_TRUE(network_splits(cluster_.snapshot(), stored("db")).empty());
}

TEST_F(SharedNetworks, ARunningJobStaysIfItLacksRoomThere) {
  split();
  ASSERT_EQ(place(project("alone", "a")), a_);
  cluster_.run(cluster_.evaluation("wiki", "service", "node-update"));
  EXPECT_EQ(node_of("wiki"), b_);
}

}  // namespace
}  // namespace steppe::scheduler
