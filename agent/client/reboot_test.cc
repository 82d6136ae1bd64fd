#include <gmock/gmock.h>

#include "agent/client/alloc/reboot_rules.h"
#include "agent/client/client_test_world.h"
#include "agent/client/task/task_policy.h"
#include "agent/model/edge.h"

namespace steppe::client::test::reboots {

schema::TaskGroup& group_in(schema::Allocation& alloc) { return *alloc.mutable_job()->mutable_task_groups(0); }

class Reboot : public World {
 protected:
  Reboot() {
    configure_ = [this](ClientConfig& config) {
      config.boot_id = std::to_string(boots_);
      config.reboot_wait = wait_;
    };
  }

  // Runs an agent until the condition holds, and leaves the tasks running.
  void live_until(const std::function<bool()>& condition) {
    live([&] { return until(condition, "the test's condition"); }, Client::Leave::kKeepTasks);
  }

  void run(const schema::Allocation& alloc, const std::string& task) {
    server_->put(alloc);
    live_until([&] { return runs(task) && server_->status(alloc.id()) == "running"; });
  }

  void cut_power() {
    ++boots_;
    driver_.forget_all();
  }

  bool runs(const std::string& task) { return driver_.process(task) != nullptr; }
  bool is_held(const schema::Allocation& alloc) {
    return client_->find(alloc.id()) != nullptr && client_->find(alloc.id())->held();
  }

  int boots_ = 1;
  Duration wait_ = 1h;
};

TEST_F(Reboot, OnlyWhatTheServersStillWantStartsEvenIfTheAgentRestartsMeanwhile) {
  const auto kept = make_alloc(1, "service", {"kept"}), moved = make_alloc(2, "service", {"moved"});
  run(kept, "kept");
  run(moved, "moved");
  cut_power();
  server_->stop(moved.id());

  server_->silent = true;
  for (int agent = 0; agent < 2; ++agent) live_until([&] { return is_held(kept) && is_held(moved); });
  EXPECT_EQ(driver_.starts(), 2);

  server_->silent = false;
  live_until([&] { return runs("kept") && server_->status(moved.id()) == "complete"; });
  EXPECT_EQ(driver_.starts(), 3);
}

TEST_F(Reboot, WithoutServersAServiceStartsButNoBatchOrFencedWork) {
  auto fenced = make_alloc(1, "service", {"fenced"});
  group_in(fenced).mutable_disconnect()->set_stop_on_client_after(Duration(1h).count());
  const auto batch = make_alloc(2, "batch", {"batch"});
  run(fenced, "fenced");
  run(batch, "batch");
  run(make_alloc(3, "service", {"web"}), "web");

  cut_power();
  server_->silent = true;
  wait_ = 20ms;
  live_until([&] { return runs("web") && is_held(fenced) && is_held(batch); });
  EXPECT_EQ(driver_.starts(), 4);
}

TEST_F(Reboot, APrestartTaskRunsAgainBeforeItsMainTask) {
  std::string order;
  driver_.script = [&](const drivers::TaskConfig& config) {
    order += config.id.contains(".first.") ? "first " : "main ";
    return config.id.contains(".first.") ? std::optional(0) : std::nullopt;
  };
  run(make_alloc(1, "service", {"main", "first:prestart"}), "main");

  cut_power();
  live_until([&] { return runs("main"); });
  EXPECT_EQ(order, "first main first main ");
}

TEST_F(Reboot, APrestartTaskWhoseExitWasNotRecordedRunsAgain) {
  server_->put(make_alloc(1, "service", {"main", "first:prestart"}));
  live_until([&] { return runs("first"); });
  driver_.process("first")->end(0);
  ++boots_;

  live_until([&] { return driver_.starts() == 2; });
  EXPECT_TRUE(runs("first"));
  EXPECT_FALSE(runs("main"));
}

TEST_F(Reboot, AnAttemptWhoseRecordWasLostIsClearedAway) {
  const auto alloc = make_alloc(1, "service", {"web"});
  run(alloc, "web");
  cut_power();
  drivers::TaskConfig unrecorded;
  unrecorded.id = alloc.id() + ".web.2";
  ASSERT_TRUE(driver_.start(std::move(unrecorded)).ok());

  server_->silent = true;
  live_until([&] { return is_held(alloc); });
  EXPECT_EQ(driver_.remembered(), 0U);
}

// It would take the place of what the task has made of it.
TEST_F(Reboot, AnArtifactIsNotFetchedAgainAfterAPowerCutAtTheStart) {
  auto alloc = make_alloc(1, "service", {"web"});
  schema::TaskArtifact& artifact = *group_in(alloc).mutable_tasks(0)->add_artifacts();
  artifact.set_getter_source("http://files/a");
  artifact.set_relative_dest("local/");
  server_->put(alloc);
  live_until([&] { return runs("web"); });

  cut_power();
  live_until([&] { return runs("web"); });
  EXPECT_EQ(artifacts_.requests.size(), 1U);
}

TEST(RebootRules, WhatHasNoOtherPlaceWaitsBriefly) {
  auto alloc = make_alloc(1, "service", {"web"});
  EXPECT_EQ(reboot_patience(alloc, 30s), 30s);
  group_in(alloc).mutable_disconnect()->set_replace(false);
  EXPECT_EQ(reboot_patience(alloc, 30s), kBriefRebootWait);
  EXPECT_EQ(reboot_patience(make_alloc(1, "system", {"web"}), 0s), 0s);
  EXPECT_EQ(reboot_patience(make_alloc(1, "sysbatch", {"web"}), 0s), std::nullopt);
}

TEST(RebootRules, KillTimeoutsComeBeforeTheShutdownDelay) {
  auto alloc = make_alloc(1, "service", {"web", "db"});
  group_in(alloc).set_shutdown_delay(Duration(10s).count());
  EXPECT_EQ(machine_shutdown_delay(alloc, 1min), 10s);
  EXPECT_EQ(machine_shutdown_delay(alloc, 5s), 3s);
  EXPECT_EQ(machine_shutdown_delay(alloc, 1s), 0s);
}

bool outlives_ten_crashes(schema::Allocation alloc, const Moment& now, const schema::Node& node = {}) {
  SeededRng rng(1);
  TaskMachine machine(task_policy(alloc, group_in(alloc).tasks(0), node, 30s), rng);
  machine.open_gate(now);
  for (int crash = 0; crash < 10 && machine.phase() != TaskPhase::kDead; ++crash) {
    machine.prepared(now);
    machine.started(now);
    machine.exited({.code = 1}, now);
    machine.timer(now);
  }
  return machine.phase() != TaskPhase::kDead;
}

TEST(Offline, OnlyTheDefaultPolicyKeepsRestarting) {
  const Moment online{.wall = {1}}, offline{.wall = {1}, .without_servers = true};
  auto alloc = make_alloc(1, "service", {"web"});
  EXPECT_FALSE(outlives_ten_crashes(alloc, offline));

  group_in(alloc).clear_restart_policy();
  EXPECT_TRUE(outlives_ten_crashes(alloc, offline));
  EXPECT_FALSE(outlives_ten_crashes(alloc, online));

  alloc.mutable_job()->set_type("batch");
  EXPECT_FALSE(outlives_ten_crashes(alloc, offline));
}

TEST(Restarts, AServiceWithoutARuleEndsAtItsFailureExceptOnAnEdgeNode) {
  const Moment now{.wall = {1}};
  auto alloc = make_alloc(1, "service", {"web"});
  group_in(alloc).mutable_restart_policy()->set_attempts(0);
  schema::RestartPolicy& own = *group_in(alloc).mutable_tasks(0)->mutable_restart_policy();
  own.set_attempts(10);
  own.set_mode("delay");
  EXPECT_TRUE(outlives_ten_crashes(alloc, now));

  (*alloc.mutable_job()->mutable_meta())["steppe_life_cycle"] = "docker";
  EXPECT_FALSE(outlives_ten_crashes(alloc, now));
  schema::Node edge;
  model::describe_edge({.enabled = true}, edge);
  EXPECT_TRUE(outlives_ten_crashes(alloc, now, edge));

  SeededRng rng(1);
  TaskMachine machine(task_policy(alloc, group_in(alloc).tasks(0), {}, 30s), rng);
  machine.open_gate(now);
  machine.prepare_failed({}, true, now);
  EXPECT_NE(machine.phase(), TaskPhase::kDead) << "after a failed pull";
}

}  // namespace steppe::client::test::reboots
