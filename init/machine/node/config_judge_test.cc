#include "init/machine/node/config_judge.h"

#include <gtest/gtest.h>

#include "init/io/scope.h"
#include "init/sys/kernel/test_tree.h"
#include "tests/sim/sim_loop.h"

namespace steppe::node {
namespace {

using namespace std::chrono_literals;

class Trial : public testing::Test {
 protected:
  const std::string kGood = "version = 1\n", kNetwork = kGood + "network {}\n", kAgent = kGood + "agent {}\n";

  void SetUp() override {
    ASSERT_TRUE(machine::keep_applied(machine::applied_places(tree_.at()), kGood).ok());
    boot();
    scope_.spawn(judge_.run(scope_.token()));
  }
  void TearDown() override {
    scope_.request_stop();
    loop_.run_for(2s);
  }

  void boot() {
    tree_.write("proc/sys/kernel/random/boot_id", std::to_string(++boots_));
    judge_.count_start();
    tree_.write("run/steppe/started.hcl", applied());
    judge_.document_applied();
  }
  void apply(const std::string& text, const machine::ConfigTrial& trial) {
    ASSERT_TRUE(machine::apply_on_trial(tree_.at(), text, trial).ok());
    judge_.document_applied();
  }
  void agent_reports(Duration time, machine::TrialEvidence evidence = {}) {
    for (; time > 0s; time -= 1s) {
      if (const auto trial = machine::read_trial(tree_.at()))
        (void)machine::report_evidence(tree_.at(), *trial, evidence);
      loop_.run_for(1s);
    }
  }
  std::string applied() const { return tree_.read("state/config/steppe.hcl"); }
  std::string state() const { return machine::describe_trial(tree_.at()); }
  static io::Task<bool> silent(std::stop_token) { co_return false; }

  kernel::TestTree tree_;
  SeededRng rng_{1};
  sim::SimLoop loop_{rng_};
  int boots_ = 0, reboots_ = 0;
  std::optional<hardware::Findings> findings_ = hardware::Findings();
  ConfigJudge judge_{
      loop_,
      {},
      {tree_.at(), silent, [](const std::string&) {}, [] {}, [this] { ++reboots_; }, [this] { return findings_; }}};
  io::Scope scope_{loop_};
};

TEST_F(Trial, a_hardware_value_fails_it_if_the_kernel_refuses_that) {
  const std::string tuned = kGood + "hardware {\n  zram {}\n}\n";
  for (const auto cause : {hardware::Finding::Cause::kRefused, hardware::Finding::Cause::kNoDevice}) {
    findings_.reset();
    apply(tuned, {.running = true});
    agent_reports(1min);
    EXPECT_TRUE(state().starts_with("on trial"));

    findings_ = hardware::Findings{{cause, hardware::zram_id({}), "zram: no"}};
    agent_reports(5s);
    EXPECT_EQ(state(), cause == hardware::Finding::Cause::kRefused ? "reverted: zram: no" : "");
  }
  EXPECT_EQ(applied(), tuned);
}

TEST_F(Trial, a_document_that_works_stays) {
  apply(kNetwork, {.running = true, .needs_servers = true});
  agent_reports(40s, {.servers = true});
  loop_.run_for(1h);
  EXPECT_EQ(applied(), kNetwork);
  EXPECT_EQ(state(), "");
}

TEST_F(Trial, one_that_loses_the_servers_is_reverted_without_a_reboot) {
  apply(kNetwork, {.running = true, .needs_servers = true});
  agent_reports(5s, {.servers = true});
  agent_reports(4min);
  EXPECT_EQ(applied(), kGood);
  EXPECT_EQ(state(), "reverted: the machine reached no server within 4m0s");
  EXPECT_EQ(reboots_, 0);
}

TEST_F(Trial, begins_when_the_change_takes_effect) {
  apply(kAgent, {.needs_reboot = true});
  loop_.run_for(24h);
  EXPECT_EQ(applied(), kAgent);

  boot();
  loop_.run_for(5min);
  EXPECT_EQ(applied(), kGood);
  EXPECT_EQ(reboots_, 1);
}

TEST_F(Trial, the_last_one_that_passed_returns) {
  apply(kNetwork, {.running = true, .needs_network = true});
  apply(kNetwork + "time {}\n", {});
  agent_reports(5min);
  EXPECT_EQ(applied(), kGood);
}

TEST_F(Trial, one_that_crashes_the_machine_gets_two_starts) {
  apply(kAgent, {.needs_reboot = true});
  for (const std::string& expected : {kAgent, kAgent, kGood}) {
    boot();
    EXPECT_EQ(applied(), expected);
  }
}

TEST_F(Trial, ends_when_a_document_comes_by_another_way) {
  apply(kNetwork, {.running = true});
  tree_.write("state/config/steppe.hcl", kAgent);
  loop_.run_for(1h);
  EXPECT_EQ(applied(), kAgent);
}

TEST_F(Trial, a_profile_fails_by_a_refused_sysctl_only_if_it_brings_that_value) {
  const std::string profile =
      "# steppe-profile 1 r/0 web@1\n" + kGood + "kernel { sysctl = { \"vm.a\" = \"lots\" } }\n";
  const std::string problem = "sysctl vm/a: the kernel refuses \"lots\"";
  tree_.write("run/steppe/kernel-problems", problem);
  apply(profile, {.running = true, .of_profile = true});
  agent_reports(40s);
  EXPECT_EQ(state(), "a profile was reverted: " + problem);

  tree_.write("state/config/profile.previous", profile);
  apply(profile + "time {}\n", {.running = true, .of_profile = true});
  agent_reports(40s);
  EXPECT_EQ(state(), "");
}

TEST(TrialRecord, version_1_opens) {
  const std::string stored = kernel::read_host_file("tests/data/config-trial-1").value_or("");
  const Result<machine::ConfigTrial> trial = machine::decode_trial(stored);
  ASSERT_TRUE(trial.ok());
  EXPECT_EQ(*trial, (machine::ConfigTrial{"version = 1\n", 11, 22, "5b1f6a52-0000-4000-8000-000000000001", 1, 4min,
                                          true, false, true, false}));
  EXPECT_EQ(machine::encode_trial(*trial), stored);
}

}  // namespace
}  // namespace steppe::node
