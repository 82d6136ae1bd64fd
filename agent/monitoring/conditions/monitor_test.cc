#include "agent/model/edge.h"
#include "agent/monitoring/conditions/cluster_conditions.h"
#include "agent/monitoring/conditions/test_watched_cluster.h"
#include "agent/os/rollout/rows.h"
#include "agent/schema/backups.pb.h"
#include "agent/schema/enrollment.pb.h"
#include "agent/schema/profile.pb.h"
#include "agent/schema/rows_read.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/snapshots/backup_state.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::conditions {
namespace {

using namespace std::chrono_literals;
using Conditions = WatchedCluster;

TEST_F(Conditions, AServiceIsDownWhenItsLastInstanceFails) {
  const auto allocs = deploy("shop", 2);
  report_check(allocs[0], "critical");
  report_check(allocs[1], "passing");
  pass(5s);
  EXPECT_EQ(account(), "");
  pass(15s);
  EXPECT_TRUE(account().starts_with("check-failing: Service \"web\" fails on 1 of 2")) << account();

  report_check(allocs[1], "critical");
  pass(1s);
  EXPECT_EQ(account(),
            "service-down: Service \"web\" has no passing instance: its http check fails (HTTP GET /ready: 404 Not "
            "Found).\n");

  for (const std::string& alloc : allocs) report_check(alloc, "passing");
  pass(1s);
  EXPECT_EQ(account(), "");
}

TEST_F(Conditions, ServicesThatHaveNotChangedAreNotReadAgain) {
  const auto allocs = deploy("shop", 8);
  const auto rows_of_second_look = [this] {
    JobHistory history;
    const auto look = [&] {
      examine_job(cluster.snapshot(), Subject::job("default", "shop"), cluster.loop.wall(), history);
    };
    look();
    const uint64_t before = schema::rows_read;
    look();
    return schema::rows_read - before;
  };

  report_check(allocs[0], "passing");
  const uint64_t with_one = rows_of_second_look();
  for (const std::string& alloc : allocs) report_check(alloc, "passing");
  EXPECT_EQ(rows_of_second_look(), with_one);

  pass(20s);
  report_check(allocs[3], "critical");
  pass(20s);
  EXPECT_TRUE(account().starts_with("check-failing: Service \"web\" fails on 1 of 8")) << account();
}

TEST_F(Conditions, AnElectionKeepsTheStart) {
  report_check(deploy("shop", 1)[0], "critical");
  pass(3s);
  ASSERT_EQ(monitor.tracker().active().size(), 1U);
  const schema::Condition before = monitor.tracker().active().begin()->second;

  elect_again();
  pass(3s);
  EXPECT_EQ(monitor.epoch(), 2U);
  EXPECT_EQ(monitor.tracker().active().at(before.id()).since(), before.since());
}

TEST_F(Conditions, CrashesAreOneConditionThatEndsWhenTheTasksHaveSettled) {
  for (const std::string& alloc : deploy("shop", 3))
    report_restart(alloc, {"Started", "Terminated", "Restarting", "Started"});
  pass(50s);
  ASSERT_EQ(account(), "task-failing: Task \"main\" exited with code 3.\n");
  EXPECT_EQ(monitor.tracker().active().begin()->second.count(), 3);
  pass(15s);
  EXPECT_EQ(account(), "");
}

TEST_F(Conditions, ATaskThatItsLeaseHasEndedIsNotBlamed) {
  report_restart(deploy("shop", 1)[0], {"Started", "Terminated", "Restarting", "Started"}, "lease_ended");
  pass(50s);
  EXPECT_EQ(account(), "task-failing: Task \"main\" was killed because no server renewed its lease in time.\n");
}

TEST_F(Conditions, ARequestedRestartIsNoFault) {
  const std::string alloc = deploy("shop", 1)[0];
  report_restart(alloc, {"Started", "Restart Signaled", "Terminated", "Restarting", "Started"});
  report_check(alloc, "critical");
  pass(10s);
  EXPECT_TRUE(account().starts_with("service-starting")) << account();
  pass(60s);
  EXPECT_TRUE(account().starts_with("service-down")) << account();
}

TEST_F(Conditions, AnUnplacedGroupHasTheFiguresAndEndsWithItsJob) {
  deploy("shop", 2);
  schema::Job job = server::test_job("big");
  job.mutable_task_groups(0)->mutable_tasks(0)->mutable_resources()->set_memory_mb(2900);
  submit(job);
  pass(5s);
  EXPECT_TRUE(account().contains("needs 2900 MiB of memory, and no suitable node has more than 2800 MiB")) << account();

  job.set_stop(true);
  submit(job);
  pass(1s);
  EXPECT_EQ(account(), "");
}

TEST_F(Conditions, FailedRunsAreOneConditionUntilARunSucceeds) {
  schema::Job job = server::test_job("backup", 1, "batch");
  job.mutable_periodic()->set_spec("0 0 29 2 *");
  job.mutable_task_groups(0)->mutable_reschedule_policy()->set_attempts(0);
  submit(job);

  const auto run = [&](const std::string& status) {
    endpoint::Messages<Method::kPeriodicForce>::Request force;
    force.set_job_id("backup");
    const EvalId eval = *EvalId::parse(cluster.call<Method::kPeriodicForce>(force).eval_id());
    cluster.settle();
    cluster.report(node, cluster.snapshot().allocs_by_eval(eval).at(0).id().text(), status);
    pass(3s);
  };
  for (int i = 0; i < 3; ++i) run("failed");
  ASSERT_EQ(monitor.tracker().active().size(), 1U) << account();
  EXPECT_EQ(monitor.tracker().active().begin()->second.job_id(), "backup");
  EXPECT_EQ(monitor.tracker().active().begin()->second.count(), 3);

  run("complete");
  EXPECT_EQ(account(), "");
}

TEST_F(Conditions, ANodeReportsItsDiskAndDevicesAndIsMissed) {
  schema::NodeRegisterRequest request;
  schema::Node& sent = *request.mutable_node() = cluster.snapshot().node(*NodeId::parse(node))->decode();
  (*sent.mutable_attributes())["unique.storage.full"] = "the disk is full";
  (*sent.mutable_attributes())["steppe.disk.unresponsive"] = "no answer";
  schema::NodeDeviceResource& cards = *sent.mutable_node_resources()->add_devices();
  cards.set_type("gpu");
  cards.add_instances()->set_health_description("it is too hot");
  cluster.call<Method::kNodeRegister>(request);

  cluster.run_for(10min);
  for (const char* part : {"node-full: The disk is full.", "disk-failing", "is unhealthy: it is too hot", "node-down"})
    EXPECT_TRUE(account().contains(part)) << account();
}

TEST_F(Conditions, AnUnhealthyGpuHasItsAdviceAndIsNamedToTheJobThatWaits) {
  schema::NodeRegisterRequest request;
  schema::Node& sent = *request.mutable_node() = cluster.snapshot().node(*NodeId::parse(node))->decode();
  schema::NodeDeviceResource& gpus = *sent.mutable_node_resources()->add_devices();
  gpus.set_vendor("nvidia");
  gpus.set_type("gpu");
  gpus.add_instances()->set_id("one");
  const auto advice_with = [&](const char* attribute) {
    (*gpus.mutable_attributes())[attribute];
    cluster.call<Method::kNodeRegister>(request);
    const Findings found = examine_node(cluster.snapshot(), Subject::node(node), {}, cluster.loop.wall());
    return found.found.at(found.id_of(kDeviceUnhealthy, "one")).condition.next_step();
  };

  EXPECT_TRUE(advice_with("pci_vendor_id").starts_with("Install its driver"));
  EXPECT_TRUE(advice_with("kernel_driver").starts_with("Install its driver"));
  EXPECT_TRUE(advice_with("driver_version").starts_with("Check its cooling"));

  schema::Job job = server::test_job("miner");
  job.mutable_task_groups(0)->mutable_tasks(0)->mutable_resources()->add_devices()->set_name("nvidia/gpu");
  submit(job);
  pass(5s);
  EXPECT_TRUE(account().contains("in use or unhealthy); on node ")) << account();
}

TEST_F(Conditions, TheAdviceForADownNodeRemovesNothingElse) {
  cluster.run_for(10min);
  const auto advice = [&](const std::optional<NodeMember>& owner) {
    const Findings found = examine_node(cluster.snapshot(), Subject::node(node), owner, cluster.loop.wall());
    return found.found.at(found.id_of(kNodeDown, "")).condition.next_step();
  };

  EXPECT_TRUE(advice(std::nullopt).contains("/v1/node/" + node + "/purge`"));
  EXPECT_TRUE(advice(NodeMember{{"id", "rig 1"}}).contains("`steppe cluster member remove 'rig 1'`"));
  EXPECT_FALSE(advice(NodeMember{{"id", "rig 1"}, "newer"}).contains("steppe"));
}

TEST_F(Conditions, TheQuorumIsAtRiskWhenNoOtherServerMayFail) {
  members.assign(5, {.voter = true, .stable_for = 1h});
  members[0].server.name = "s1";
  members[1].server.name = "s2";
  members[0].unreachable_for = 1s;
  pass(12s);
  EXPECT_TRUE(account().starts_with("server-down: Server s1 is unreachable.")) << account();

  members[1].unreachable_for = 1s;
  pass(12s);
  EXPECT_TRUE(account().contains("quorum-at-risk: Servers s1, s2 are unreachable, and the cluster stops")) << account();
}

TEST_F(Conditions, ExpiringCertificatesAreOneCondition) {
  const Findings found =
      examine_cluster(cluster.snapshot(), {}, {{.agent = "b", .expires = {9}}, {.agent = "a", .expires = {5}}}, {1});
  ASSERT_EQ(found.found.size(), 1U);
  EXPECT_EQ(found.found.begin()->second.condition.cause(),
            "The certificate of agent a expires at 1970-01-01T00:00:00Z, followed by 1 more.");
}

io::Task<void> commit_rows(server::Core& core, schema::LogItems rows) {
  const auto done = co_await core.commands.request(schema::LOG_ITEMS, rows);
  EXPECT_TRUE(done.ok());
}

TEST_F(Conditions, ACrashIsShownForADay) {
  schema::MachineReport machine;
  machine.set_crash("kernel panic: Fatal exception");
  machine.set_crash_time(cluster.loop.wall().unix_ns - Duration(24h - 20s).count());
  pass(2s);

  server::ItemBatch rows;
  rows.put(tables::kMachines, node, machine);
  cluster.run(commit_rows(cluster.server->core(), rows.command()));
  pass(5s);
  EXPECT_TRUE(account().contains("after a kernel panic: Fatal exception")) << account();
  pass(2min);
  EXPECT_EQ(account(), "");
}

TEST_F(Conditions, AServerThatARolloutRebootsIsWaitedFor) {
  members.assign(3, {.voter = true, .stable_for = 1h});
  members[0].server.member_id = "first";
  members[0].unreachable_for = 1s;
  const auto advice = [&] {
    const Findings found = examine_cluster(cluster.snapshot(), members, {}, cluster.loop.wall());
    return found.found.at(found.id_of(kQuorumAtRisk, "")).condition.next_step();
  };

  schema::ClusterMember member;
  member.add_node_ids(node);
  cluster.run(
      commit_rows(cluster.server->core(), server::ItemBatch().put(tables::kMembers, "first", member).command()));
  EXPECT_TRUE(advice().starts_with("Start or replace")) << advice();

  schema::Lease lease;
  lease.set_id("lease");
  cluster.run(commit_rows(cluster.server->core(), server::ItemBatch().put(tables::kLeases, node, lease).command()));
  EXPECT_TRUE(advice().starts_with("Wait, since a rollout")) << advice();
}

TEST_F(Conditions, AMachineThatRevertedAStableProfileIsReported) {
  const auto set_back = [&](const std::string& machine) {
    schema::Profile profile;
    profile.set_name("mirror");
    profile.add_versions()->set_status("stable");
    schema::ProfileSetback& setback = *profile.add_setbacks();
    setback.set_name(machine);
    setback.set_reason("no server");

    server::ItemBatch rows;
    rows.put(tables::kProfiles, "mirror", profile);
    cluster.run(commit_rows(cluster.server->core(), rows.command()));
    pass(2min);
  };

  set_back(std::string(cluster.snapshot().node(*NodeId::parse(node))->name()));
  EXPECT_TRUE(account().contains("is blocked on the profile mirror: no server")) << account();
  set_back("removed");
  EXPECT_EQ(account(), "");
}

TEST_F(Conditions, APausedRolloutAndAStaleBackupAreReported) {
  schema::Rollout paused;
  paused.set_id("r");
  paused.set_version("2");
  paused.set_status("paused");
  paused.set_status_description("a trial failed");
  schema::SnapshotScheduleStatus backups;
  backups.set_interval(Duration(10s).count());
  backups.set_configured_at(cluster.loop.wall().unix_ns);

  server::ItemBatch rows;
  rows.put(tables::kRollouts, "r", paused);
  rows.put(tables::kBackupStatus, std::string(server::kBackupRow), backups);
  cluster.run(commit_rows(cluster.server->core(), rows.command()));
  pass(15s);
  EXPECT_EQ(account(), "rollout-paused: The rollout of version 2 is paused: a trial failed.\n");
  pass(10s);
  EXPECT_TRUE(account().starts_with("backup-stale")) << account();
}

TEST_F(Conditions, ARollbackDoesNotHideWhyTheDeploymentFailed) {
  deploy("shop", 1);
  schema::Job job = server::test_job("shop");
  job.mutable_update()->set_auto_revert(true);
  (*job.mutable_task_groups(0)->mutable_tasks(0)->mutable_env())["EDITION"] = "2";
  submit(job);
  for (const schema::Allocation& alloc : cluster.allocs("shop")) {
    if (alloc.job().version() == 1) report_restart(alloc.id(), {"Started", "Terminated", "Restarting", "Started"});
  }

  pass(620s);
  EXPECT_EQ(account(),
            "deployment-failed: Version 1 failed to deploy and was rolled back: task \"main\" exited with code 3.\n");
}

TEST_F(Conditions, AnIdleClusterIsNeitherExaminedNorWrittenTo) {
  deploy("wiki", 2);
  const std::string alloc = deploy("shop", 1)[0];
  report_check(alloc, "critical");
  pass(5s);

  const uint64_t examined = monitor.examinations(), index = cluster.snapshot().index();
  pass(120s);
  EXPECT_EQ(monitor.examinations(), examined);
  EXPECT_EQ(cluster.snapshot().index(), index);

  report_check(alloc, "passing");
  pass(2s);
  EXPECT_EQ(monitor.examinations(), examined + 1);
}

TEST_F(Conditions, AWaitingJobIsExaminedAgainOnlyAfterAChange) {
  schema::Job job = server::test_job("lost", 1, "batch");
  job.set_datacenters(0, "nowhere");
  submit(job);
  pass(120s);
  ASSERT_TRUE(account().contains("cannot be placed")) << account();

  const uint64_t examined = monitor.examinations();
  pass(120s);
  EXPECT_EQ(monitor.examinations(), examined);

  cluster.add_node("other");
  pass(17s);
  EXPECT_GE(monitor.examinations(), examined + 2);
}

TEST_F(Conditions, NobodyIsToldToEnableANodeThatAProfileOrARolloutHolds) {
  schema::NodeUpdateEligibilityRequest closing;
  closing.set_node_id(node);
  closing.set_eligibility("ineligible");
  cluster.call<Method::kNodeUpdateEligibility>(closing);
  submit(server::test_job("web", 1, "batch"));

  const auto diagnosis = [&](const schema::NodeHold& hold) {
    server::ItemBatch rows;
    rows.put(tables::kNodeHolds, node, hold);
    cluster.run(commit_rows(cluster.server->core(), rows.command()));
    elect_again();
    pass(2min);
    const auto& active = monitor.tracker().active();
    return active.empty() ? "" : account() + active.begin()->second.next_step();
  };

  schema::NodeHold hold;
  hold.set_rollout_id("r");
  EXPECT_TRUE(diagnosis(hold).ends_with("follow that with `steppe rollout status`.")) << account();
  hold.set_by_operator(true);
  EXPECT_TRUE(diagnosis(hold).contains("eligibility -enable")) << account();

  hold.Clear();
  hold.set_awaits_profiles(true);
  EXPECT_TRUE(diagnosis(hold).ends_with("follow it with `steppe machine profile list`.")) << account();
  EXPECT_TRUE(account().contains("suits it, but waits for its profile")) << account();
}

TEST(OneLine, AnyBytesBecomeOneBoundedLineOfText) {
  SeededRng rng(1);
  for (int round = 0; round < 500; ++round) {
    std::string bytes(rng.below(80), '\0');
    for (char& c : bytes) c = static_cast<char>(rng.below(256));

    const std::string line = one_line(bytes, 40);
    EXPECT_TRUE(is_utf8(line));
    EXPECT_LE(line.size(), 46U);
    EXPECT_TRUE(std::ranges::none_of(line, [](unsigned char c) { return c < ' '; }));
  }
}

TEST_F(Conditions, AnAbsentEdgeNodeAndItsJobsAreExcusedForItsTime) {
  schema::NodeRegisterRequest request;
  *request.mutable_node() = cluster.snapshot().node(*NodeId::parse(node))->decode();
  model::describe_edge({.enabled = true, .ping_interval = 10s, .alert_after = 1h}, *request.mutable_node());
  cluster.call<Method::kNodeRegister>(request);
  deploy("web", 1);

  cluster.run_for(5min);
  submit(server::test_job("later", 1));
  cluster.run_for(40min);
  EXPECT_EQ(account(), "");

  cluster.run_for(30min);
  EXPECT_TRUE(account().contains("node-disconnected: The edge node is offline since")) << account();
  EXPECT_TRUE(account().contains("waits for a node") || account().contains("cannot be placed")) << account();
}

}  // namespace
}  // namespace steppe::conditions
