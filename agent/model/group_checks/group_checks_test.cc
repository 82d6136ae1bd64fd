#include "agent/model/group_checks/group_checks.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>

#include <format>

#include "agent/model/groups/start_order.h"
#include "agent/model/groups/task_check.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/update_kind.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/registry.pb.h"
#include "init/base/rng.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using Stage = GroupProgress::Stage;

schema::Job shop() {
  schema::Job job;
  job.set_type("service");
  (*job.mutable_meta())[job_settings::kTogether.key] = "true";
  for (const char* name : {"web", "db", "migrate"}) {
    schema::TaskGroup& group = *job.add_task_groups();
    group.set_name(name);
    group.set_count(1);
    group.add_networks()->set_mode("bridge");
    group.add_tasks()->set_driver("docker");
    group.mutable_tasks(0)->set_name("t");
  }
  (*job.mutable_task_groups(2)->mutable_meta())[job_settings::kOnce.key] = "true";
  return job;
}

TEST(GroupKeys, OnlyAPortThatTheJobReservesIsForwarded) {
  schema::Job job = shop();
  schema::Port& port = *job.mutable_task_groups(1)->mutable_networks(0)->add_reserved_ports();
  port.set_label("dns");
  port.set_value(53);
  const auto errors_with = [&](const char* forwards) {
    (*job.mutable_task_groups(0)->mutable_meta())[job_settings::kPorts.key] = forwards;
    return join(check_group_keys(job), "\n");
  };
  EXPECT_THAT(errors_with("dns:53/udp"), HasSubstr("steppe_networking"));

  (*job.mutable_meta())[job_settings::kNetworking.key] = "docker";
  EXPECT_EQ(errors_with("dns:53/udp"), "");
  EXPECT_THAT(errors_with("ssh:22/tcp"), HasSubstr("no static port of another"));
  EXPECT_THAT(errors_with("127.0.0.1:dns:53/udp"), HasSubstr("cannot have an address"));
  for (const char* wrong : {"dns:53", "/tcp", "dns:0/tcp", "10.0.0.1:dns:53/tcp"})
    EXPECT_THAT(errors_with(wrong), HasSubstr("must be LABEL:PORT/tcp"));
}

TEST(GroupKeys, WhatCannotBeCarriedOutIsRefused) {
  enum class Of : uint8_t { kJob, kGroup, kTask };
  struct Case {
    Of owner;
    const char *key, *value, *error;
  };
  const Case cases[] = {
      {Of::kGroup, job_settings::kAfter.key, "db:healthy, migrate:completed, absent:optional, db : started : optional",
       ""},
      {Of::kGroup, job_settings::kAfter.key, "db:ready", "must be GROUP, GROUP:started"},
      {Of::kGroup, job_settings::kAfter.key, ":healthy", "must be GROUP"},
      {Of::kGroup, job_settings::kAfter.key, "cache", "runs no group \"cache\""},
      {Of::kGroup, job_settings::kAfter.key, "db:completed", "never completes"},
      {Of::kGroup, job_settings::kAfter.key, "web", "web -> web"},
      {Of::kGroup, job_settings::kAliases.key, "Shop.example, default:www", ""},
      {Of::kGroup, job_settings::kAliases.key, "a b", "only letters"},
      {Of::kGroup, job_settings::kAliases.key, "back:www", "not in its steppe_networks"},
      {Of::kGroup, job_settings::kOnce.key, "yes", "\"on\" or \"off\""},
      {Of::kGroup, "steppe_failover", "auto", "to the meta of the job"},
      {Of::kGroup, job_settings::kCheck.key, "image", "to the meta of a task"},
      {Of::kJob, job_settings::kAfter.key, "db", "to the meta of a group"},
      {Of::kJob, job_settings::kInstances.key, "2", "must be a multiple"},
      {Of::kJob, job_settings::kInstances.key, "0", "a number from 1"},
      {Of::kTask, job_settings::kCheck.key, R"(["CMD", "true"])", ""},
      {Of::kTask, job_settings::kCheck.key, "curl localhost", "a JSON list"},
      {Of::kTask, job_settings::kCheck.key, R"(["CMD"])", "a JSON list"},
      {Of::kTask, job_settings::kCheckInterval.key, "5s", "need meta steppe_healthcheck"},
      {Of::kTask, job_settings::kCheckRetries.key, "-1", "a number from 1"},
      {Of::kTask, job_settings::kAwaited.key, "healthy", "needs lifecycle"},
  };

  for (const Case& one : cases) {
    schema::Job job = shop();
    schema::TaskGroup& web = *job.mutable_task_groups(0);
    auto* meta = one.owner == Of::kGroup ? web.mutable_meta() : web.mutable_tasks(0)->mutable_meta();
    (*(one.owner == Of::kJob ? job.mutable_meta() : meta))[one.key] = one.value;

    const std::string errors = join(check_group_keys(job), "\n");
    EXPECT_EQ(errors.empty(), *one.error == '\0') << one.value << ": " << errors;
    EXPECT_THAT(errors, HasSubstr(one.error)) << one.value;
  }
}

TEST(GroupKeys, GroupsThatStayTogetherNeedANetworkAndOneInstanceForData) {
  schema::Job job = shop();
  job.mutable_task_groups(0)->clear_networks();
  EXPECT_THAT(check_group_keys(job), ElementsAre(HasSubstr("group \"web\": with steppe_together, it needs network")));

  job = shop();
  (*job.mutable_meta())[job_settings::kInstances.key] = "2";
  for (schema::TaskGroup& group : *job.mutable_task_groups()) group.set_count(4);
  EXPECT_THAT(check_group_keys(job), ElementsAre());
  EXPECT_EQ(instance_of_alloc(job, "shop.web[3]"), 1U);
  job.mutable_task_groups(1)->mutable_ephemeral_disk()->set_sticky(true);
  EXPECT_THAT(check_group_keys(job), ElementsAre(HasSubstr("only one instance")));
}

// Edges that lead only to later groups have no cycle. One more, back along a path, closes one.
TEST(GroupKeys, RandomOrdersAreReadBackAndTheirCyclesFound) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    SeededRng rng(seed);
    schema::Job job;
    job.set_type("batch");
    const uint64_t groups = 2 + rng.below(6);
    for (uint64_t index = 0; index < groups; ++index) {
      schema::TaskGroup& group = *job.add_task_groups();
      group.set_name(std::format("g{}", index));
      group.set_count(1);

      std::vector<GroupDependency> written;
      for (uint64_t later = index + 1; later < groups; later += 1 + rng.below(3)) {
        const uint64_t until = rng.below(3);
        written.push_back({std::format("g{}", later), static_cast<GroupDependency::Until>(until), rng.below(2) == 0});
        (*group.mutable_meta())[job_settings::kAfter.key] +=
            std::format(" g{}:{}{},", later, std::array{"started", "healthy", "completed"}.at(until),
                        written.back().optional ? ":optional" : "");
      }
      ASSERT_EQ(dependencies_of(group), written) << seed;
    }
    ASSERT_THAT(check_group_keys(job), ElementsAre()) << seed;

    (*job.mutable_task_groups(static_cast<int>(1 + rng.below(groups - 1)))->mutable_meta())[job_settings::kAfter.key] +=
        "g0";
    ASSERT_THAT(check_group_keys(job), ElementsAre(HasSubstr("has a cycle"))) << seed;
  }
}

TEST(StartOrder, EachConditionHasItsStage) {
  const schema::Job job = shop();
  const auto unmet = [&](const char* after, std::vector<GroupProgress> allocs) {
    schema::TaskGroup group;
    (*group.mutable_meta())[job_settings::kAfter.key] = after;
    return unmet_dependency(job, dependencies_of(group), allocs);
  };

  EXPECT_EQ(unmet("db", {{"db", Stage::kPending}}), "group db to start");
  EXPECT_EQ(unmet("db", {{"db", Stage::kStarted, false, true}}), "");
  EXPECT_EQ(unmet("db:healthy", {{"db", Stage::kStarted}, {"web", Stage::kHealthy}}), "group db to be healthy");
  EXPECT_EQ(unmet("db:healthy", {{"db", Stage::kStarted}, {"db", Stage::kHealthy}}), "");
  EXPECT_EQ(unmet("migrate:completed", {{"migrate", Stage::kCompleted, false, true}}), "group migrate to complete");
  EXPECT_EQ(unmet("migrate:completed", {{"migrate", Stage::kPending, true}}), "group migrate to complete");
  EXPECT_EQ(unmet("migrate:completed", {{"migrate", Stage::kCompleted}}), "");
  EXPECT_EQ(unmet("db:healthy:optional", {{"db", Stage::kStarted}}), "group db to be healthy");
  EXPECT_EQ(unmet("db:healthy:optional, absent:optional", {{"db", Stage::kStarted, true}}), "");
}

TEST(StartOrder, AfterARebootACompletedGroupStandsForWhatItWaitedFor) {
  schema::Job job = shop();
  (*job.mutable_task_groups(0)->mutable_meta())[job_settings::kAfter.key] = "migrate:completed";
  (*job.mutable_task_groups(2)->mutable_meta())[job_settings::kAfter.key] = "db:healthy";
  EXPECT_THAT(dependencies_after_reboot(job, job.task_groups(0)),
              ElementsAre(GroupDependency{"db", GroupDependency::Until::kHealthy}));
}

TEST(StartOrder, AGroupThatRunsOnceIsReplacedByEachVersion) {
  const schema::Job before = shop();
  schema::Job after = before;
  EXPECT_EQ(update_kind(before, after, "migrate"), UpdateKind::kNone);

  (*after.mutable_task_groups(0)->mutable_tasks(0)->mutable_env())["VERSION"] = "2";
  EXPECT_EQ(update_kind(before, after, "migrate"), UpdateKind::kDestructive);
  EXPECT_EQ(update_kind(before, after, "db"), UpdateKind::kInPlace);
}

TEST(TaskCheck, TheJobsValuesComeBeforeTheImagesAndDockers) {
  schema::OciHealthCheck written;
  ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(R"(test: ["CMD-SHELL", "exit 1"] interval: 7 timeout: 8)",
                                                            &written));
  const drivers::HealthCommand of_image = health_command_of(written);
  schema::Task task;
  EXPECT_THAT(command_to_run(task_check_of(task), of_image).argv, ElementsAre());

  (*task.mutable_meta())[job_settings::kCheck.key] = "image";
  (*task.mutable_meta())[job_settings::kCheckInterval.key] = "1ms";
  EXPECT_EQ(command_to_run(task_check_of(task), of_image),
            (drivers::HealthCommand{{"/bin/sh", "-c", "exit 1"}, 1'000'000, 8, 3}));
  EXPECT_THAT(health_command_of(written, {"/bin/bash", "-ec"}).argv, ElementsAre("/bin/bash", "-ec", "exit 1"));

  written.set_test(0, "NONE");
  EXPECT_THAT(command_to_run(task_check_of(task), health_command_of(written)).argv, ElementsAre());
  EXPECT_EQ(with_secrets("${A} ${secret.a.b}!", [](std::string_view) { return "${secret.x.y}"; }),
            "${A} ${secret.x.y}!");
}

}  // namespace
}  // namespace steppe::model
