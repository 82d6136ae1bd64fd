#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <format>

#include "agent/os/power/controller_link.h"
#include "agent/os/power/redfish.h"
#include "agent/os/power/targets.h"
#include "agent/os/rollout/spec.h"
#include "init/io/path_file.h"
#include "init/io/scope.h"
#include "tests/sim/sim_loop.h"

namespace steppe::power {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

constexpr const char* kSystem = "/redfish/v1/Systems/1";

class Controller : public testing::Test {
 protected:
  io::Task<Result<http::Response>> answer(http::Request request) {
    if (status_ != 200) co_return http::Response::text(status_, R"({"error": {"message": "It is busy"}})");
    if (redirect_to_ && !request.path.ends_with('/'))
      co_return http::Response{.status = 308, .headers = {{"Location", *redirect_to_ + request.path + "/"}}};
    if (request.path == "/redfish/v1/Info")
      co_return http::Response::json(R"({"Parameters": [{"AllowableValues": ["On", "PowerCycle"]}]})");
    if (request.body.contains("\"On\"") && loop_.now() < busy_until_)
      co_return http::Response::text(400, R"({"error": {"@Message.ExtendedInfo": [{"MessageId": "Base.Busy"}]}})");
    if (request.path == "/redfish/v1/Systems" || request.path == "/redfish/v1/Systems/")
      co_return http::Response::json(std::format("{{\"Members\": [{}]}}", members_));
    if (request.method == "POST") {
      resets_ += document::Document::parse(request.body).value().first("ResetType") + " ";
      if (obeys_) state_ = request.body.contains("ForceOff") ? "Off" : "On";
      co_return http::Response{.status = 204};
    }
    co_return http::Response::json(std::format(R"({{"PowerState": "{}", "Actions": {{"#ComputerSystem.Reset":
      {{"target": "{}", "@Redfish.ActionInfo": "/redfish/v1/Info", "ResetType@Redfish.AllowableValues": [{}]}}}}}})",
                                               state_, target_, types_));
  }

  static io::Task<void> keep(io::Task<Result<std::string>> task, std::string& text) {
    const Result<std::string> done = co_await std::move(task);
    text = done.ok() ? *done : done.error().message();
  }
  std::string run(io::Task<Result<std::string>> task) {
    std::string text;
    io::Scope scope(loop_);
    scope.spawn(keep(std::move(task), text));
    loop_.run_for(5min);
    return text;
  }

  int status_ = 200;
  bool obeys_ = true;
  std::optional<std::string> redirect_to_;  // what precedes the path
  MonoTime busy_until_{};
  std::string members_ = R"({"@odata.id": "/redfish/v1/Systems/1"})", target_ = "/redfish/v1/Systems/1/Reset";
  std::string state_ = "On", types_ = R"("On", "ForceOff")", resets_;
  SeededRng rng_{1};
  sim::SimLoop loop_{rng_};
  Redfish redfish_{loop_, std::bind_front(&Controller::answer, this)};
};

TEST_F(Controller, IsAskedForWhatItOffers) {
  EXPECT_THAT(run(redfish_.power_on(kSystem)), HasSubstr("on already"));
  run(redfish_.power_cycle(kSystem, Redfish::Steps::kAny));
  EXPECT_EQ(std::exchange(resets_, ""), "ForceOff On ");

  run(redfish_.power_cycle(kSystem, Redfish::Steps::kOneRequest));
  EXPECT_EQ(std::exchange(resets_, ""), "ForceRestart ");

  types_ += R"(, "PowerCycle")";
  run(redfish_.power_cycle(kSystem, Redfish::Steps::kAny));
  state_ = "Off";
  run(redfish_.power_cycle(kSystem, Redfish::Steps::kAny));
  EXPECT_EQ(resets_, "PowerCycle On ");
}

TEST_F(Controller, MayListItsTypesElsewhere) {
  types_ = "";
  run(redfish_.power_cycle(kSystem, Redfish::Steps::kOneRequest));
  EXPECT_EQ(resets_, "PowerCycle ");
}

TEST_F(Controller, ItsRedirectsAreFollowedWithinItsService) {
  for (const char* start : {"", "https://its-other-name:443"}) {
    redirect_to_ = start;
    EXPECT_EQ(run(redfish_.find_system("")), kSystem);
    run(redfish_.power_cycle(kSystem, Redfish::Steps::kAny));
    EXPECT_EQ(std::exchange(resets_, ""), "ForceOff On ");
  }

  redirect_to_ = "/login?next=";
  EXPECT_THAT(run(redfish_.find_system("")), HasSubstr("it redirects to /login"));
}

TEST_F(Controller, IsAskedAgainUntilTheMachineIsOn) {
  busy_until_ = loop_.now() + 80s;
  EXPECT_EQ(run(redfish_.power_cycle(kSystem, Redfish::Steps::kAny)), "switches it off and on");
  EXPECT_EQ(state_, "On");

  busy_until_ = loop_.now() + 4min;
  EXPECT_THAT(run(redfish_.power_cycle(kSystem, Redfish::Steps::kAny)), HasSubstr("with 400: Base.Busy"));
  obeys_ = false;
  EXPECT_THAT(run(redfish_.power_on(kSystem)), HasSubstr("was not on after"));
}

TEST_F(Controller, ItsSystemIsNeverGuessed) {
  EXPECT_EQ(run(redfish_.find_system("")), kSystem);
  members_ += R"(, {"@odata.id": "/redfish/v1/Systems/2/"})";
  EXPECT_THAT(run(redfish_.find_system("")), HasSubstr("-system: 1, 2"));
  EXPECT_THAT(run(redfish_.find_system("3")), HasSubstr("-system: 1, 2"));
  EXPECT_EQ(run(redfish_.find_system("2")), "/redfish/v1/Systems/2/");
}

TEST_F(Controller, ItsFailuresHaveTheirCause) {
  obeys_ = false;
  EXPECT_THAT(run(redfish_.power_cycle(kSystem, Redfish::Steps::kAny)), HasSubstr("was not off after 45s"));

  state_ = "Off";
  target_ = "/redfish/x HTTP/1.1";
  EXPECT_THAT(run(redfish_.power_on(kSystem)), HasSubstr("not below /redfish/"));
  status_ = 401;
  EXPECT_THAT(run(redfish_.power_on(kSystem)), HasSubstr("user name or the password"));
  status_ = 503;
  EXPECT_THAT(run(redfish_.power_on(kSystem)), HasSubstr("with 503: It is busy"));
}

TEST(ControllerUrl, IsHttpsAndNoMore) {
  EXPECT_EQ(controller_url("10.0.0.9").value(), "https://10.0.0.9");
  EXPECT_EQ(controller_url("https://[fd00::9]:8443/").value(), "https://[fd00::9]:8443");
  for (const char* url : {"http://bmc", "https://a:b@bmc", "https://bmc/redfish", "", "https://bmc:0"})
    EXPECT_FALSE(controller_url(url).ok()) << url;
}

TEST(Quorum, NeedsAVoterWhoseLossLeavesTooFew) {
  std::vector<rollout::Seat> seats(3, {.votes = true, .well = true});
  EXPECT_EQ(why_quorum_needs(seats, seats[0]), "");
  seats[2].well = false;
  EXPECT_THAT(why_quorum_needs(seats, seats[0]), HasSubstr("it takes 2"));
  EXPECT_EQ(why_quorum_needs(seats, seats[2]), "");
  EXPECT_NE(why_quorum_needs(std::span(seats).first(1), seats[0]), "");
}

TEST(Neighbours, AreRankedByTheirAddresses) {
  EXPECT_EQ(common_bits("10.0.1.7", "10.0.1.6"), 31);
  EXPECT_EQ(common_bits("10.0.1.7", "10.128.1.7"), 8);
  EXPECT_EQ(common_bits("10.0.1.7", "a00:107::"), 0);
}

TEST(PowerRows, ThoseOfTheFirstFormatAreRead) {
  schema::PowerControl control;
  schema::WakeTarget wake;
  ASSERT_TRUE(control.ParseFromString(io::read_path("tests/data/power-1/power-control", Bytes::kib(4)).value()));
  ASSERT_TRUE(wake.ParseFromString(io::read_path("tests/data/power-1/wake-target", Bytes::kib(4)).value()));
  EXPECT_EQ(control.redfish().url() + control.redfish().system(), "https://192.0.2.9/redfish/v1/Systems/1");
  EXPECT_EQ(wake.macs(0) + " " + wake.addresses(0), "02:00:5e:10:00:01 192.0.2.7");
}

// Goes down for its reboot, and comes back only when the test says so.
class HangingMachine final : public rollout::Fleet {
 public:
  explicit HangingMachine(bool power_cycle) {
    rollout_.set_id("r");
    rollout_.set_digest("new");
    rollout_.set_status("running");
    rollout_.add_hardware();
    rollout_.mutable_spec()->set_power_cycle(power_cycle);
    EXPECT_TRUE(rollout::complete_limits(*rollout_.mutable_spec()).ok());

    row.set_position(1);
    row.set_state("rebooting");
    row.set_boot_id("1");
    report.set_boot_id("1");
    report.set_next("new");
  }

  // Each call has a new leader.
  void run_for(Duration time) {
    rules.emplace(rollout_, std::vector{row}, now);
    for (const MonoTime end = now.mono + time; now.mono < end;) {
      now.mono = now.mono + 1min;
      cycles += std::ranges::count(rules->step(*this, now).acts, rollout::Act::Kind::kPowerCycle, &rollout::Act::kind);
    }
    row = rules->members().front().row;
    rollout_ = rules->rollout();
  }

  rollout::Sight look(const rollout::Member&) override { return {.exists = true, .ready = ready, .report = &report}; }
  rollout::Gates gates(const rollout::Member&) override { return {}; }
  void before_drain(schema::RolloutNode&) override {}
  void before_soak(schema::RolloutNode&) override {}
  std::string drain_waits_for(const rollout::Member&) override { return {}; }

  std::optional<rollout::Rules> rules;
  rollout::Rules::Now now;
  schema::RolloutNode row;
  schema::MachineReport report;
  bool ready = false;
  int64_t cycles = 0;

 private:
  schema::Rollout rollout_;
};

TEST(RolloutPowerCycle, HappensOnceAndThenTheMachineIsLost) {
  HangingMachine machine(true);
  machine.run_for(45min);
  EXPECT_EQ(machine.row.state(), "rebooting");
  machine.run_for(2h);
  EXPECT_EQ(machine.cycles, 1);
  EXPECT_EQ(machine.row.state(), "lost");
  EXPECT_THAT(machine.row.reason(), HasSubstr("even with a power cycle"));
}

TEST(RolloutPowerCycle, LetsTheTurnGoOn) {
  HangingMachine machine(true);
  machine.run_for(35min);
  machine.ready = true;
  machine.report.set_boot_id("2");
  machine.report.set_digest("new");
  machine.run_for(10min);
  EXPECT_EQ(machine.row.state(), "done");
}

TEST(RolloutPowerCycle, IsNotDoneUnaskedOrToAMachineThatIsAlive) {
  HangingMachine unasked(false), alive(true);
  alive.ready = true;
  unasked.run_for(31min);
  alive.run_for(31min);
  EXPECT_EQ(unasked.cycles + alive.cycles, 0);
  EXPECT_EQ(unasked.row.state(), "lost");
}

TEST(RolloutPowerCycle, ThatFailsIsTheReason) {
  HangingMachine machine(true);
  machine.run_for(31min);
  machine.rules->power_cycle_failed(0, "no controller", machine.now);
  EXPECT_THAT(machine.rules->members().front().row.reason(), HasSubstr("could not be cycled: no controller"));
}

}  // namespace
}  // namespace steppe::power
