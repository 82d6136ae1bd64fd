// Runs the rules over a model of 500 devices whose links come and go. The rules restart from their rows every day.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "agent/os/rollout/rules.h"
#include "agent/os/rollout/spec.h"
#include "init/base/rng.h"

namespace steppe::rollout_sim {
namespace {

using namespace std::chrono_literals;

// An image's name says what it does: "crashes", "mute" (it has no network), "breaks-jobs", or else it works.
struct EdgeDevice {
  bool link = true, works_with_all = false, gone = false, held = false, on_trial = false;
  MonoTime link_changes, heard, booted;
  std::string runs = "1", next = "1", before, untried, lease;
  int boots = 0, pieces = 0;
  schema::MachineReport report;

  bool suffers(std::string_view fault) const { return runs == fault && !works_with_all; }
};

class EdgeFleet final : public rollout::Fleet {
 public:
  static constexpr Duration kTick = 1min, kNotice = 4min, kThreeTrials = 15min;
  static constexpr int kPieces = 40;  // A download takes longer than lease_deadline.

  explicit EdgeFleet(uint64_t seed) : rng_(seed) {
    for (EdgeDevice& device : devices) device.link = rng_.chance(1, 2);
  }

  // Returns false if the rollout before it does not give way.
  bool start(const std::string& image) {
    std::vector<schema::RolloutNode> rows(devices.size());
    for (size_t i = 0; i < rows.size(); ++i) {
      rows[i].set_node_id(std::to_string(i));
      rows[i].set_position(static_cast<int64_t>(i) + 1);
      rows[i].set_state("pending");
    }
    if (rules_) carry_out(rules_->give_way(rows, now_));
    if (rules_ && rollout::is_open(status())) return false;

    schema::Rollout one;
    one.set_id(image);
    one.set_digest(image);
    one.set_status("running");
    one.add_hardware();
    schema::RolloutSpec& spec = *one.mutable_spec();
    spec.set_image(image);
    spec.set_max_unavailable("25");
    spec.add_waves("10%");
    spec.set_auto_revert(true);
    EXPECT_TRUE(rollout::complete_spec(spec).ok());

    rules_ = std::make_unique<rollout::Rules>(one, rows, now_);
    tried.clear();
    return true;
  }

  std::string run(int days = 30) {
    for (int day = 0; day < days; ++day) {
      for (Duration time{}; time < 24h && rollout::is_open(status()); time += kTick) tick();

      std::vector<schema::RolloutNode> rows;
      for (const rollout::Member& member : rules_->members()) rows.push_back(member.row);
      rules_ = std::make_unique<rollout::Rules>(status(), rows, now_);
    }
    return status().status();
  }

  const schema::Rollout& status() const { return rules_->rollout(); }
  int64_t settled_on(std::string_view image) const {
    return std::ranges::count_if(devices, [&](const EdgeDevice& one) {
      return one.runs == image && one.next == image && !one.on_trial && !one.held;
    });
  }

  std::vector<EdgeDevice> devices = std::vector<EdgeDevice>(500);
  std::set<const EdgeDevice*> tried;
  int trials_without_link = 0;
  bool are_edge = true;

 private:
  EdgeDevice& device_of(const rollout::Member& member) {
    return devices[static_cast<size_t>(member.row.position() - 1)];
  }

  rollout::Sight look(const rollout::Member& member) override {
    const EdgeDevice& device = device_of(member);
    return {.exists = true,
            .ready = now_.mono - device.heard < kNotice,
            .held = device.held,
            .empty = device.held,
            .report = &device.report,
            .edge = are_edge,
            .notice = kNotice};
  }
  rollout::Gates gates(const rollout::Member& member) override {
    if (!device_of(member).suffers("breaks-jobs")) return {};
    return {rollout::Gates::Kind::kWaitForNode, "its system job does not run"};
  }
  void before_drain(schema::RolloutNode&) override {}
  void before_soak(schema::RolloutNode&) override {}
  std::string drain_waits_for(const rollout::Member&) override { return {}; }

  void carry_out(const rollout::Step& step) {
    for (const rollout::Act& act : step.acts) {
      if (act.kind == rollout::Act::Kind::kDrain) devices[act.member].held = true;
      if (act.kind == rollout::Act::Kind::kRelease) devices[act.member].held = false;
    }
  }

  void tick() {
    now_.mono = now_.mono + kTick;
    int turns = 0;
    for (const rollout::Member& member : rules_->members()) {
      live(device_of(member), member.row);
      if (rollout::has_turn(member.phase) && !member.row.set_aside()) ++turns;
    }

    if (are_edge) EXPECT_LE(turns, 25);
    carry_out(rules_->step(*this, now_));
  }

  void live(EdgeDevice& device, const schema::RolloutNode& row) {
    if (now_.mono >= device.link_changes) {
      device.link = !device.link;
      device.link_changes = now_.mono + std::chrono::minutes(1 + rng_.below(240));
    }

    const bool reaches = device.link && !device.gone && !device.suffers("mute") && !device.suffers("crashes");
    if (!reaches && device.on_trial && now_.mono - device.booted >= kThreeTrials) fall_back(device);
    if (!reaches) return;

    device.heard = now_.mono;
    if (now_.mono - device.booted > kTick) device.on_trial = false;
    if (row.order().empty()) return;

    if (std::exchange(device.lease, row.lease()) != row.lease()) device.pieces = 0;
    tell(device);
    obey(device, row);
  }

  void fall_back(EdgeDevice& device) {
    if (!device.suffers("crashes")) {
      device.untried = device.runs;
      ++trials_without_link;
    }
    device.runs = device.next = device.before;
    device.on_trial = false;
    ++device.boots;
  }

  void obey(EdgeDevice& device, const schema::RolloutNode& row) {
    if (row.order() == "fetch") ++device.pieces;
    if (row.order() == "stage") device.next = status().digest();
    if (row.order() == "revert") device.next = device.before;
    if (row.order() != "reboot" || row.boot_id() != device.report.boot_id()) return;

    device.on_trial = device.next == status().digest();
    if (device.on_trial) device.before = device.runs;
    device.runs = device.next;
    device.booted = now_.mono;
    ++device.boots;
    tried.insert(&device);
  }

  static void tell(EdgeDevice& device) {
    schema::MachineReport& report = device.report;
    report.set_lease(device.lease);
    report.set_digest(device.runs);
    report.set_next(device.next);
    report.set_trial(device.on_trial);
    report.set_untried(device.untried);
    report.set_fetched(device.pieces >= kPieces);
    report.set_boot_id(std::to_string(device.boots));
  }

  SeededRng rng_;
  rollout::Rules::Now now_;
  std::unique_ptr<rollout::Rules> rules_;
};

TEST(EdgeRollout, DevicesThatAreOfflineHalfOfTheTimeEndOnAVersionThatWorks) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    SCOPED_TRACE(seed);
    EdgeFleet fleet(seed);
    ASSERT_TRUE(fleet.start("2"));
    ASSERT_EQ(fleet.run(), "complete") << fleet.status().DebugString();
    EXPECT_EQ(fleet.settled_on("2"), 500);
    EXPECT_GT(fleet.trials_without_link, 0);

    for (const char* bad : {"crashes", "mute", "breaks-jobs"}) {
      ASSERT_TRUE(fleet.start(bad));
      ASSERT_EQ(fleet.run(), "reverted") << fleet.status().DebugString();
      EXPECT_EQ(fleet.settled_on("2"), 500) << bad;
      EXPECT_LE(fleet.tried.size(), 10u) << bad;
    }
  }
}

TEST(EdgeRollout, ADeviceThatReturnsDaysLaterIsJudgedLikeTheOthers) {
  EdgeFleet fleet(1);
  for (EdgeDevice& device : fleet.devices) device.works_with_all = true;
  fleet.devices[7] = {.gone = true};
  ASSERT_TRUE(fleet.start("breaks-jobs"));
  EXPECT_EQ(fleet.run(5), "running");
  EXPECT_EQ(fleet.settled_on("breaks-jobs"), 499);

  fleet.devices[7].gone = false;
  EXPECT_EQ(fleet.run(), "reverted");
  EXPECT_EQ(fleet.settled_on("1"), 500);
}

TEST(EdgeRollout, ANewerRolloutTakesOverOnlyWhenTheOthersAreDone) {
  EdgeFleet fleet(2);
  fleet.devices[7].gone = true;
  ASSERT_TRUE(fleet.start("2"));
  EXPECT_FALSE(fleet.start("3"));
  fleet.run(5);

  ASSERT_TRUE(fleet.start("3"));
  fleet.devices[7].gone = false;
  EXPECT_EQ(fleet.run(), "complete");
  EXPECT_EQ(fleet.settled_on("3"), 500);
}

TEST(EdgeRollout, TheRulesForOtherNodesFailOnThisFleet) {
  EdgeFleet fleet(1);
  fleet.are_edge = false;
  ASSERT_TRUE(fleet.start("2"));
  fleet.run(5);
  EXPECT_LT(fleet.settled_on("2"), 500);
}

}  // namespace
}  // namespace steppe::rollout_sim
