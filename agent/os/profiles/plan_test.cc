#include "agent/os/profiles/plan.h"

#include <gtest/gtest.h>

#include <format>

#include "agent/os/profiles/delivery.h"
#include "agent/os/profiles/next_step.h"
#include "agent/os/rollout/rows.h"
#include "agent/scheduler/test_cluster.h"
#include "agent/server/core/item_batch.h"
#include "init/io/path_file.h"

namespace steppe::profiles {
namespace {

constexpr const char* kWithSecret =
    "profile \"db\" {\nselect { node_pool = [\"db\"] }\n}\nfile \"/etc/steppe/a\" { content = \"sesame\" }\n";

class ProfilePlan : public testing::Test {
 protected:
  ProfilePlan() {
    schema::LogClusterVersion version;
    version.set_version(2);
    cluster.apply(schema::LOG_CLUSTER_VERSION, version);
    report.mutable_profile();
  }

  void put(std::string_view kind, std::string_view id, std::string value) {
    cluster.apply(schema::LOG_ITEMS, server::ItemBatch().put(kind, id, std::move(value)).command());
  }

  std::string add_machine(const std::string& pool) {
    const std::string id = cluster.add_node([&](schema::Node& node) { node.set_node_pool(pool); });
    put(rollout::kMachineItems, id, report.SerializeAsString());
    return id;
  }

  endpoint::Outcome<Plan> apply(const std::string& text, const char* status = rollout::kStableVersion) {
    Planning planning{cluster.snapshot(), library, {}, std::to_string(texts.size()), secure};
    STEPPE_TRY(Plan plan, plan_apply(planning, {"p.hcl", text}));
    texts[text_id(plan.profile.name(), plan.reply.version())] = plan.text;
    plan.profile.mutable_versions()->rbegin()->set_status(status);
    put(rollout::kProfileItems, plan.profile.name(), plan.profile.SerializeAsString());
    return plan;
  }

  std::string fetch(decltype(&leased_settings) how, const std::string& node) {
    const state::Snapshot snapshot = cluster.snapshot();
    const auto reply = how(snapshot, *snapshot.node(*NodeId::parse(node)), library);
    return reply.ok() ? reply->settings() : reply.error().message();
  }

  scheduler::TestCluster cluster;
  schema::MachineReport report;
  std::map<std::string, std::string> texts;
  Library library{[this](const std::string& id) -> Result<std::string> { return texts.at(id); }};
  bool secure = true;
};

TEST_F(ProfilePlan, SecretsGoOnlyToTheirPool) {
  report.set_diskless(true);
  const std::string inside = add_machine("db");
  report.mutable_profile()->set_stamp("db@0");
  const std::string outside = add_machine("web");
  EXPECT_FALSE(apply(kWithSecret).value().reply.DebugString().contains("sesame"));
  EXPECT_TRUE(fetch(settings_at_start, inside).contains("sesame"));
  EXPECT_EQ(fetch(settings_at_start, outside), "version = 1\n");
  EXPECT_EQ(fetch(leased_settings, inside), "this node has no lease for settings");

  schema::Lease lease;
  lease.mutable_profile()->set_stamp("db@0");
  for (const std::string& node : {inside, outside}) put(rollout::kLeaseItems, node, lease.SerializeAsString());
  EXPECT_TRUE(fetch(leased_settings, inside).contains("sesame"));
  EXPECT_EQ(fetch(leased_settings, outside), "this node is in no pool of the profile db");
}

TEST_F(ProfilePlan, SecretsNeedGrantedPools) {
  secure = false;
  const auto refused = apply(kWithSecret);
  ASSERT_FALSE(refused.ok());
  EXPECT_TRUE(refused.error().message().contains("can claim any pool"));
}

TEST_F(ProfilePlan, TheHigherPriorityWinsAndOnlyStableVersionsSkipTheRollout) {
  report.set_diskless(true);
  const std::string node = add_machine("web");
  ASSERT_TRUE(apply("profile \"a\" {}\ntime { servers = [\"low\"] }").ok());
  ASSERT_TRUE(apply("profile \"b\" { priority = 1 }\ntime { servers = [\"high\"] }").ok());

  for (int i = 0; i < 2 * kVersionsKept; ++i) {
    const auto plan =
        apply(std::format("profile \"b\" {{ priority = 1 }}\ntime {{ servers = [\"s{}\"] }}", i), rollout::kNewVersion);
    EXPECT_LE(plan.value().profile.versions_size(), kVersionsKept);
  }
  EXPECT_TRUE(fetch(settings_at_start, node).contains("[\"high\"]  # profile b"));
}

TEST_F(ProfilePlan, SaysThatAnOldImageTakesNoProfiles) {
  report.clear_profile();
  add_machine("db");
  const schema::ProfileMachine machine = apply(kWithSecret).value().reply.machines(0);
  EXPECT_EQ(machine.state(), "blocked");
  EXPECT_TRUE(machine.reason().contains("takes no profiles"));
}

TEST_F(ProfilePlan, AStoredRowLeadsToItsStableVersionAndAnUnknownProfileIsLeftAlone) {
  put(rollout::kProfileItems, "web", io::read_path("tests/data/profile-1/row", Bytes::kib(4)).value());
  add_machine("web");
  report.mutable_profile()->set_stamp("lost@1,web@000000000001");
  add_machine("web");

  const NextStep step = next_step(Survey(cluster.snapshot(), rollout::stored_profiles(cluster.snapshot()), {}));
  ASSERT_EQ(step.start.value().nodes.size(), 1U);
  EXPECT_EQ(step.start->nodes[0].profile().stamp(), "web@000000000001");
}

}  // namespace
}  // namespace steppe::profiles
