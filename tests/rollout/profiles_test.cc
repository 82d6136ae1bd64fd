// Runs profiles in a simulated cluster. Settings with the word "bad" fail their trial.
#include <format>

#include "agent/os/profiles/status.h"
#include "agent/os/rollout/rows.h"
#include "tests/rollout/test_rack.h"

namespace steppe::rollout_sim {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;

std::string live_setting(const std::string& word) { return std::format("time {{ servers = [\"{}.lan\"] }}\n", word); }
std::string boot_setting(const std::string& word) { return std::format("proxy {{ except = [\"{}.lan\"] }}\n", word); }

class ProfileRack : public Rack {
 public:
  using Rack::Rack;

  schema::ProfilePlanReply apply(const std::string& settings, const std::string& header = "",
                                 const std::string& limits = "") {
    schema::ProfileChangeRequest request;
    request.set_text(std::format("profile \"web\" {{\n{}\nrollout {{\nsoak = \"2s\"\ntrial = \"40s\"\n{}\n}}\n}}\n{}",
                                 header, limits, settings));
    const auto reply = call<Method::kProfileApply>(request);
    EXPECT_TRUE(reply.ok()) << reply.error().message();
    return reply.value_or(schema::ProfilePlanReply());
  }

  template <Method M>
  bool withdraw() {
    schema::ProfileChangeRequest request;
    request.set_name("web");
    return call<M>(request).ok();
  }

  template <Method M>
  bool tell_rollout() {
    schema::RolloutChangeRequest request;
    request.set_rollout_id("latest");
    return call<M>(request).ok();
  }

  schema::ProfileStatus profile() {
    const profiles::Survey survey(snapshot(), rollout::stored_profiles(snapshot()), servers.loop.wall());
    return profiles::status_of(survey, survey.profiles().at(0), nullptr);
  }

  schema::ProfileStatus settle() {
    EXPECT_TRUE(run_until([&](const auto&) { return !profile().moving(); })) << status().DebugString();
    return profile();
  }

  // Returns once its node has registered.
  RackMachine& add_machine() {
    RackMachine& added = *machines.emplace_back(std::make_unique<RackMachine>(*this, machines.size() + 1));
    added.node.is_machine = true;
    added.power_on();
    const NodeId id = *NodeId::parse(added.node.node_id());
    EXPECT_TRUE(servers.run_until([&] { return snapshot().node(id).has_value(); }, 1min));
    return added;
  }

  int having(const std::string& word) const {
    return sum([&](const RackMachine& one) { return one.settings().contains("\"" + word + ".lan") ? 1 : 0; });
  }
  int reboots() const {
    return sum([](const RackMachine& one) { return one.boots - 1; });
  }
  int sum(const std::function<int(const RackMachine&)>& of) const {
    int total = 0;
    for (const auto& one : machines) total += of(*one);
    return total;
  }
};

TEST(Profiles, OnlySettingsThatNeedItCostAReboot) {
  ProfileRack rack(1);
  EXPECT_EQ(rack.apply(live_setting("one")).machines(0).state(), "live");
  EXPECT_EQ(rack.settle().profile().versions(0).status(), "stable");
  EXPECT_EQ(rack.having("one"), 5);
  EXPECT_EQ(rack.reboots(), 0);

  EXPECT_EQ(rack.apply(boot_setting("two")).machines(0).state(), "reboot");
  rack.settle();
  EXPECT_EQ(rack.having("two"), 5);
  EXPECT_EQ(rack.reboots(), 5);

  EXPECT_EQ(rack.apply(boot_setting("two"), "priority = 3").machines(0).state(), "unchanged");
  ASSERT_TRUE(rack.withdraw<Method::kProfileDelete>());
  EXPECT_TRUE(rack.settle().machines().empty());
  EXPECT_EQ(rack.having("two"), 0);
}

TEST(Profiles, ImageAndSettingsCostOneRebootAndOtherRolloutsKeepOff) {
  ProfileRack rack(2);
  ASSERT_TRUE(rack.publish(make_image({})).ok());
  ASSERT_TRUE(rack.publish(make_image({.version = "3.0"})).ok());
  rack.apply(boot_setting("one"), "image = \"2.0\"");
  rack.settle();
  EXPECT_EQ(rack.having("one"), 5);
  EXPECT_EQ(rack.reboots(), 5);
  for (const auto& one : rack.machines) EXPECT_EQ(one->runs.version, "2.0");

  schema::RolloutSpec spec;
  spec.set_image("3.0");
  const auto refused = rack.start(spec);
  ASSERT_FALSE(refused.ok());
  EXPECT_TRUE(refused.error().message().contains("the profile web names its image"));
}

TEST(Profiles, ABadVersionReachesOneMachineAndStopsBeingTheTarget) {
  ProfileRack rack(3);
  rack.machines[1]->product = "other";
  rack.machines[1]->follower->look_again();
  rack.apply(live_setting("good"));
  rack.settle();

  for (int tried = 0; const std::string& settings : {live_setting("bad"), boot_setting("bad")}) {
    rack.apply(settings, "", "max_unavailable = 5");
    const schema::ProfileStatus status = rack.settle();
    EXPECT_EQ(status.target(), 1);
    EXPECT_TRUE(status.profile().versions().rbegin()->failure().contains("reached no server")) << status.DebugString();

    rack.servers.loop.run_for(2min);
    EXPECT_EQ(rack.sum(&RackMachine::bad_trials), ++tried);
    EXPECT_EQ(rack.having("good"), 5);
  }
}

TEST(Profiles, AVersionThatMostMachinesHaveOutlastsABadSuccessor) {
  ProfileRack rack(8);
  rack.apply(live_setting("good"));
  ASSERT_TRUE(rack.run_until([&](const auto&) { return rack.having("good") == 3; }));
  rack.apply(live_setting("bad"));
  EXPECT_EQ(rack.settle().target(), 1);
  EXPECT_EQ(rack.having("good"), 5);
}

TEST(Profiles, ImageAndSettingsGoBackTogether) {
  ProfileRack rack(4);
  ASSERT_TRUE(rack.publish(make_image({})).ok());
  rack.apply(boot_setting("bad"), "image = \"2.0\"");
  EXPECT_EQ(rack.settle().target(), 0);
  for (const auto& one : rack.machines) EXPECT_EQ(one->runs.version, "1.0");

  rack.machines[1]->trial = RackMachine::Trial::kFails;
  rack.apply(boot_setting("good"), "image = \"2.0\"");
  EXPECT_EQ(rack.settle().target(), 0);
  EXPECT_EQ(rack.having("good"), 0);
  for (const auto& one : rack.machines) EXPECT_EQ(one->runs.version, "1.0");
}

TEST(Profiles, AMachineThatWasOffCatchesUpAndCannotFailAStableVersion) {
  ProfileRack rack(5);
  rack.machines[0]->power_off(cluster::End::kPowerCut, 5min);
  rack.machines[1]->power_off(cluster::End::kPowerCut, 7min);
  rack.machines[1]->cannot_bear = "one";
  rack.apply(live_setting("one"));
  EXPECT_TRUE(rack.settle().machines(0).reason().contains("offline"));
  EXPECT_EQ(rack.having("one"), 3);

  rack.servers.loop.run_for(12min);
  EXPECT_EQ(rack.having("one"), 4);
  EXPECT_EQ(rack.machines[1]->bad_trials, 1);
  EXPECT_EQ(rack.profile().machines(1).state(), "blocked");

  rack.machines[1]->cannot_bear = "bad";
  EXPECT_EQ(rack.apply(live_setting("one")).version(), 1);
  rack.settle();
  EXPECT_EQ(rack.having("one"), 5);
}

TEST(Profiles, AnAbortHoldsUntilTheNextApplyAndAWindowHoldsToo) {
  ProfileRack rack(6);
  rack.apply(live_setting("one"));
  ASSERT_TRUE(rack.run_until([&](const auto&) { return rack.having("one") == 1; }));
  ASSERT_TRUE(rack.tell_rollout<Method::kRolloutAbort>());
  rack.servers.loop.run_for(3min);
  EXPECT_EQ(rack.having("one"), 1);
  EXPECT_TRUE(rack.profile().profile().halted());

  rack.apply(live_setting("two"), "", "window = \"0 0 29 2 *\"\nwindow_duration = \"1m\"");
  rack.servers.loop.run_for(2min);
  EXPECT_EQ(rack.having("two"), 0);
  EXPECT_TRUE(rack.profile().machines(0).reason().contains("window"));

  ASSERT_TRUE(rack.withdraw<Method::kProfileRevert>());
  rack.settle();
  EXPECT_EQ(rack.having("one"), 5);
}

TEST(Profiles, AnEdgeMachineTriesThreeTimesBeforeTheVersionFails) {
  ProfileRack rack(7);
  rack.machines[0]->node.edge = true;
  rack.machines[0]->own_settings = live_setting("own");
  rack.machines[0]->power_off(cluster::End::kPowerCut, 1s);
  rack.servers.loop.run_for(1min);

  EXPECT_EQ(rack.apply(live_setting("bad")).machines(0).overridden_size(), 1);
  EXPECT_EQ(rack.settle().target(), 0);
  EXPECT_EQ(rack.machines[0]->bad_trials, 3);
  EXPECT_EQ(rack.sum(&RackMachine::bad_trials), 3);
}

TEST(Profiles, AMachineWhoseOwnDocumentAwaitsARebootHoldsNobodyUp) {
  ProfileRack rack(9);
  ASSERT_TRUE(machine::apply_on_trial(rack.folder / "root-1/", "version = 1\n", {.needs_reboot = true}).ok());
  rack.apply(live_setting("one"));
  EXPECT_TRUE(rack.settle().machines(0).reason().contains("reboot the machine"));
  EXPECT_EQ(rack.status().rollout().status_description(), "4 done, 1 skipped");

  rack.machines[0]->power_off(cluster::End::kKilled, 5s);
  rack.servers.loop.run_for(4min);
  EXPECT_EQ(rack.having("one"), 5);
}

TEST(Profiles, APlanCountsATurnThatHasBegun) {
  ProfileRack rack(10);
  rack.apply(boot_setting("one"));
  ASSERT_TRUE(rack.run_until([&](const auto&) { return !rack.machines[0]->node.up(); }));

  schema::ProfileChangeRequest request;
  request.set_name("web");
  const schema::ProfilePlanReply plan = rack.call<Method::kProfileDelete>(request).value();
  ASSERT_EQ(plan.machines_size(), 1);
  EXPECT_EQ(plan.machines(0).state(), "reboot");
  EXPECT_EQ(plan.machines(0).reason(), "it finishes its present update first");
}

void act_at_random(ProfileRack& rack, Rng& rng, int number) {
  const std::string word = std::format("{}{}", rng.chance(1, 3) ? "bad" : "good", number);
  schema::ProfileChangeRequest request;
  request.set_text(std::format("profile \"web\" {{\n{}\nrollout {{ soak = \"2s\" }}\n}}\n{}",
                               rng.chance(1, 4) ? "image = \"2.0\"" : "",
                               rng.chance(1, 2) ? live_setting(word) : boot_setting(word)));

  // Any of these may be refused, or meet a change of leader.
  switch (rng.below(10)) {
    case 0: rack.withdraw<Method::kProfileRevert>(); break;
    case 1: rack.withdraw<Method::kProfileDelete>(); break;
    case 2: rack.tell_rollout<Method::kRolloutAbort>(); break;
    case 3: (void)rack.start(); break;
    case 4:
    case 5:
    case 6:
      rack.machines[rng.below(5)]->power_off(cluster::End::kPowerCut, std::chrono::seconds(5 + rng.below(90)));
      break;
    default: (void)rack.call<Method::kProfileApply>(request);
  }
}

// STEPPE_PROFILE_SEEDS asks for more seeds.
TEST(Profiles, AnyMixOfChangesRolloutsAndPowerCutsEndsAtTheTarget) {
  const char* asked = std::getenv("STEPPE_PROFILE_SEEDS");
  for (uint64_t seed = 1; seed <= (asked != nullptr ? std::stoull(asked) : 2) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    ProfileRack rack(seed);
    SeededRng rng(seed);
    ASSERT_TRUE(rack.publish(make_image({})).ok());
    rack.apply(live_setting("first"));
    rack.watch = [&] {
      const schema::RolloutReply now = rack.status();
      const auto has_turn = [](const auto& node) { return !node.order().empty() && node.state() != "pending"; };
      EXPECT_LE(std::ranges::count_if(now.nodes(), has_turn), 1);
      EXPECT_LE(rack.sum([](const RackMachine& one) { return one.settings().contains("bad") ? 1 : 0; }), 1);
    };

    for (int number = 0; number < 14; ++number) {
      act_at_random(rack, rng, number);
      const MonoTime until = rack.servers.loop.now() + std::chrono::seconds(rng.below(120));
      rack.run_until([&](const auto&) { return rack.servers.loop.now() >= until; });
    }

    rack.servers.loop.run_for(2min);
    rack.settle();
    rack.apply(boot_setting("last"));
    EXPECT_EQ(rack.settle().counts().size(), 1U) << rack.profile().DebugString() << rack.status().DebugString();
    EXPECT_EQ(rack.having("last"), 5) << rack.profile().DebugString();
    rack.snapshot().each_node({}, state::Order::kForward, [](const state::NodeView& node) {
      EXPECT_TRUE(node.eligible()) << node.name();
      return true;
    });
  }
}

TEST(Profiles, ANewMachineGetsItsFirstJobAfterAProfileThatComesBeforeJobs) {
  for (const bool before_jobs : {false, true}) {
    ProfileRack rack(11);
    rack.run_job(job_of("every", "system", 1), 5);
    rack.apply(boot_setting("one"), std::format("before_jobs = {}", before_jobs));
    rack.settle();

    const RackMachine& added = rack.add_machine();
    EXPECT_EQ(held_by(rack, 5), before_jobs ? "ineligible profile" : "eligible");
    const NodeId id = *NodeId::parse(added.node.node_id());
    ASSERT_TRUE(rack.servers.run_until([&] { return !rack.snapshot().allocs_by_node(id).empty(); }, 10min));
    EXPECT_EQ(rack.having("one"), before_jobs ? 6 : 5);

    EXPECT_EQ(rack.settle().counts().at("current"), 6);
    EXPECT_EQ(held_by(rack, 5), "eligible");
  }
}

TEST(Profiles, ANewMachineWaitsThroughPowerCutsOfItselfAndOfTheServers) {
  ProfileRack rack(12);
  rack.apply(live_setting("one"), "before_jobs = true");
  rack.settle();

  rack.add_machine().power_off(cluster::End::kPowerCut, 5min);
  for (const size_t server : {2, 3, 4}) rack.machines[server]->power_off(cluster::End::kPowerCut, 10s);
  rack.servers.loop.run_for(4min);
  EXPECT_EQ(held_by(rack, 5), "ineligible profile");
  ASSERT_EQ(rack.profile().machines_size(), 6);
  EXPECT_EQ(rack.profile().machines(5).reason(), "it has not said what it runs; it takes no jobs yet");

  rack.servers.loop.run_for(10min);
  EXPECT_EQ(rack.having("one"), 6);
  EXPECT_EQ(held_by(rack, 5), "eligible");
}

TEST(Profiles, ANewMachineThatFailsItsTrialWaitsUntilAnOperatorDecides) {
  ProfileRack rack(13);
  rack.apply(boot_setting("one"), "before_jobs = true");
  rack.settle();

  rack.add_machine().cannot_bear = "one";
  rack.servers.loop.run_for(10min);
  EXPECT_EQ(held_by(rack, 5), "ineligible profile");
  EXPECT_EQ(rack.profile().machines(5).state(), "blocked");
  EXPECT_TRUE(rack.profile().machines(5).reason().ends_with("it takes no jobs yet"));

  ASSERT_TRUE(set_eligibility(rack, 5, "eligible").ok());
  rack.servers.loop.run_for(1min);
  EXPECT_EQ(held_by(rack, 5), "eligible");
}

TEST(Profiles, TheEndOfAWaitUndoesNoOperatorsDecision) {
  ProfileRack rack(14);
  rack.apply(live_setting("one"), "before_jobs = true", "window = \"0 0 29 2 *\"\nwindow_duration = \"1m\"");
  rack.add_machine();
  rack.add_machine();
  ASSERT_TRUE(set_eligibility(rack, 6, "ineligible").ok());
  rack.servers.loop.run_for(2min);
  EXPECT_EQ(held_by(rack, 0), "eligible");
  EXPECT_EQ(held_by(rack, 5), "ineligible profile");
  EXPECT_EQ(held_by(rack, 6), "ineligible operator profile");

  ASSERT_TRUE(rack.withdraw<Method::kProfileDelete>());
  rack.servers.loop.run_for(10s);
  EXPECT_EQ(held_by(rack, 5), "eligible");
  EXPECT_EQ(held_by(rack, 6), "ineligible");
}

TEST(Profiles, ANewMachineThatIsNotSelectedWaitsAtMostForItsReport) {
  ProfileRack rack(15);
  rack.apply(live_setting("one"), "before_jobs = true\nselect { node_pool = [\"other\"] }");
  rack.add_machine();
  EXPECT_EQ(held_by(rack, 5), "eligible");

  rack.apply(live_setting("one"), "before_jobs = true\nselect { hardware = [\"other*\"] }");
  rack.add_machine();
  EXPECT_EQ(held_by(rack, 6), "ineligible profile");
  rack.servers.loop.run_for(20s);
  EXPECT_EQ(held_by(rack, 6), "eligible");
}

}  // namespace
}  // namespace steppe::rollout_sim
