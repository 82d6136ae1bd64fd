// Runs the rules over one diskless machine, which is another node after each start.
#include <gtest/gtest.h>

#include "agent/os/rollout/rules.h"
#include "agent/os/rollout/spec.h"

namespace steppe::rollout_sim {
namespace {

class DisklessMachine final : public rollout::Fleet {
 public:
  schema::RolloutNode take_turn() {
    schema::Rollout one;
    one.set_id("r");
    one.set_version("2");
    one.set_digest("second");
    one.set_status("running");
    one.add_hardware();
    EXPECT_TRUE(rollout::complete_limits(*one.mutable_spec()).ok());

    schema::RolloutNode row;
    row.set_position(1);
    row.set_state("pending");
    row.set_diskless(true);
    row.add_boot_ids("mac-02-00-00-00-00-01");
    row.mutable_profile()->set_stamp("web@1");
    start("1");

    rollout::Rules::Now now;
    for (int tick = 0; tick < 100 && rollout::is_open(one); ++tick) {
      // Each tick has a new leader, who stays for a few steps.
      rollout::Rules rules(one, {row}, now);
      for (int step = 0; step < steps_per_leader && rollout::is_open(rules.rollout()); ++step) {
        now.mono = now.mono + std::chrono::minutes(1);
        for (const rollout::Act act : rules.step(*this, now).acts) held_ = act.kind == rollout::Act::Kind::kDrain;
        row = rules.members().front().row;
        obey(row);
      }
      one = rules.rollout();
    }
    return row;
  }

  rollout::Sight look(const rollout::Member& member) override {
    if (member.row.node_id() != report.boot_id()) return {.exists = true, .successor = report.boot_id()};
    return {.exists = true, .ready = true, .held = held_, .empty = held_, .report = &report};
  }
  rollout::Gates gates(const rollout::Member&) override {
    ++gates_asked;
    if (download_minutes > 0) verdict.download_stamp = std::min(gates_asked, download_minutes);
    return verdict;
  }
  void before_drain(schema::RolloutNode&) override {}
  void before_soak(schema::RolloutNode&) override {}
  std::string drain_waits_for(const rollout::Member&) override { return {}; }

  schema::MachineReport report;
  rollout::Gates verdict;
  std::string offered = "2";
  int starts = 0;
  int steps_per_leader = 2;  // of a minute each
  uint64_t gates_asked = 0, download_minutes = 0;

 private:
  void start(const std::string& version) {
    held_ = false;
    report.Clear();
    report.set_version(version);
    report.set_boot_id(std::to_string(++starts));
  }

  void obey(const schema::RolloutNode& row) {
    report.set_lease(row.lease());
    report.set_fetched(true);
    if (row.order() == "apply") report.mutable_profile()->set_stamp(row.profile().stamp());
    if (row.order() != "reboot" || row.boot_id() != report.boot_id()) return;

    EXPECT_TRUE(held_);
    start(row.going_back() ? "1" : offered);
  }

  bool held_ = false;
};

TEST(Diskless, GetsImageAndSettingsByOneDrainAndReboot) {
  DisklessMachine machine;
  EXPECT_EQ(machine.take_turn().state(), "done");
  EXPECT_EQ(machine.starts, 2);
  EXPECT_EQ(machine.report.profile().stamp(), "web@1");
}

TEST(Diskless, GoesBackWhenAGateFails) {
  DisklessMachine machine;
  machine.verdict = {rollout::Gates::Kind::kFailed, "web failed"};
  EXPECT_EQ(machine.take_turn().state(), "reverted");
  EXPECT_EQ(machine.report.version(), "1");
}

TEST(Diskless, ItsGatesWaitForADownloadUntilThatStalls) {
  DisklessMachine machine;
  machine.steps_per_leader = 200;
  machine.download_minutes = 60;
  machine.verdict = {rollout::Gates::Kind::kWaitForNode, "system job chat does not run on it"};
  EXPECT_EQ(machine.take_turn().state(), "reverted");
  EXPECT_GT(machine.gates_asked, 60U);
  EXPECT_LT(machine.gates_asked, 80U);
}

TEST(Diskless, FailsIfAnotherBootServerGivesItTheOldImage) {
  DisklessMachine machine;
  machine.offered = "1";
  EXPECT_EQ(machine.take_turn().reason(), "it started its old image again");
}

}  // namespace
}  // namespace steppe::rollout_sim
