#include "agent/os/profiles/plan.h"

#include <gtest/gtest.h>

#include <format>

#include "agent/os/profiles/delivery.h"
#include "agent/os/profiles/next_step.h"
#include "agent/os/profiles/status.h"
#include "agent/os/rollout/cluster_fleet.h"
#include "agent/os/rollout/rows.h"
#include "agent/scheduler/test_cluster.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/keyring/members.h"
#include "agent/state/tables/tables.h"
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
    cluster.apply(schema::LOG_ITEMS, server::ItemBatch().add(state::encoded_put(kind, id, std::move(value))).command());
  }
  void put(std::string_view kind, std::string_view id, const google::protobuf::Message& row) {
    put(kind, id, row.SerializeAsString());
  }

  std::string add_machine(const std::string& pool) {
    const std::string id = cluster.add_node([&](schema::Node& node) { node.set_node_pool(pool); });
    put(tables::kMachines, id, report);
    return id;
  }

  endpoint::Outcome<Plan> apply(const std::string& text, const char* status = rollout::kStableVersion) {
    Planning planning{cluster.snapshot(), library, {}, std::to_string(texts.size()), secure};
    STEPPE_TRY(Plan plan, plan_apply(planning, {"p.hcl", text}));
    texts[text_id(plan.profile.name(), plan.reply.version())] = plan.text;
    plan.profile.mutable_versions()->rbegin()->set_status(status);
    put(tables::kProfiles, plan.profile.name(), plan.profile);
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
  for (const std::string& node : {inside, outside}) put(tables::kLeases, node, lease);
  EXPECT_TRUE(fetch(leased_settings, inside).contains("sesame"));
  EXPECT_EQ(fetch(leased_settings, outside), "this node is in no pool of the profile db");
}

TEST_F(ProfilePlan, LeavesAMachineItsBootDiskAndOneCard) {
  report.add_boot_disks()->add_modules("usb_storage");
  report.add_connected_cards()->add_modules("igb");
  report.add_connected_cards()->add_modules("r8169");
  add_machine("web");
  const auto refusal = [&](const char* modules) {
    const auto plan = apply(std::format("profile \"a\" {{}}\nboot {{ blacklist = [{}] }}", modules));
    return plan.ok() ? std::string() : std::string(plan.error().message());
  };

  EXPECT_TRUE(refusal(R"("usb-storage")").contains("needs the module usb_storage for its boot disk"));
  EXPECT_TRUE(refusal(R"("usb-storage")").starts_with("p.hcl:2: "));
  EXPECT_TRUE(refusal(R"("igb", "r8169")").contains("no connected network card left"));
  EXPECT_EQ(refusal(R"("igb", "nouveau")"), "");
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
  put(tables::kProfiles, "web", io::read_path("tests/data/profile-1/row", Bytes::kib(4)).value());
  add_machine("web");
  report.mutable_profile()->set_stamp("lost@1,web@000000000001");
  add_machine("web");

  const NextStep step = next_step(Survey(cluster.snapshot(), rollout::stored_profiles(cluster.snapshot()), {}));
  ASSERT_EQ(step.start.value().nodes.size(), 1U);
  EXPECT_EQ(step.start->nodes[0].profile().stamp(), "web@000000000001");
}

TEST_F(ProfilePlan, NamesTheOtherCausesOfAReboot) {
  EXPECT_TRUE(apply(kWithSecret).value().reply.warnings(0).contains("selects no machine"));
  report.mutable_profile()->set_stamp("lost@1");
  add_machine("db");

  const auto machine = apply("profile \"a\" {}\ntime { servers = [\"a\"] }").value().reply.machines(0);
  EXPECT_EQ(machine.state(), "reboot");
  EXPECT_TRUE(machine.reason().contains("pending change of the profile db; it drops settings of the profile lost"));
}

TEST_F(ProfilePlan, TheStatusHasTheKernelsProblems) {
  report.mutable_profile()->set_stamp("a@0");
  report.mutable_profile()->set_failure("one\ntwo");
  add_machine("web");
  const schema::Profile profile = apply("profile \"a\" {}\nkernel { sysctl = { \"vm.a\" = 1 } }").value().profile;

  const Content* content = library.content({&profile, &profile.versions(0)}).value();
  EXPECT_EQ(status_of(Survey(cluster.snapshot(), {profile}, {}), profile, content).machines(0).reason(), "one; two");
}

TEST_F(ProfilePlan, AReplacedNodeLosesItsTurnAndDoesNotCount) {
  const std::string node = add_machine("db");
  const schema::Profile profile = apply(kWithSecret).value().profile;
  rollout::Selection begun = next_step(Survey(cluster.snapshot(), {profile}, {})).start.value();
  begun.rollout.set_status("running");
  begun.nodes[0].set_state("trial");
  begun.nodes[0].set_lease("r");

  rollout::Rules rules(begun.rollout, begun.nodes, {});
  const auto step = [&] {
    rollout::ClusterFleet fleet(cluster.snapshot(), rules.rollout(), {});
    (void)rules.step(fleet, {});
    return rules.rollout().status();
  };
  cluster.set_status(node, "down");
  EXPECT_EQ(step(), "running");

  schema::ClusterMember member;
  member.add_node_ids(node);
  const std::string present = member.SerializeAsString();
  member.set_removed(true);
  member.set_replaced(true);
  put(tables::kMembers, "old", member);
  EXPECT_EQ(step(), "complete");
  EXPECT_EQ(rules.members()[0].row.lease(), "") << "a setback would hold up the new node of this name";
  EXPECT_TRUE(Survey(cluster.snapshot(), {profile}, {}).machines().empty());

  put(tables::kMembers, "heir", present);
  EXPECT_EQ(Survey(cluster.snapshot(), {profile}, {}).machines().size(), 1U);
}

}  // namespace
}  // namespace steppe::profiles
