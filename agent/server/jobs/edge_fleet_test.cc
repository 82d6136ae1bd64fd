// A real server updates devices that come and go. The test plays the devices.
#include <gtest/gtest.h>

#include "agent/model/edge.h"
#include "agent/model/groups/task_check.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/update_kind.h"
#include "agent/model/updates/protocol.h"
#include "agent/schema/fleets.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/test_cluster.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"
#include "init/base/version.h"

namespace steppe::server::edge_fleet_test {

using namespace std::chrono_literals;
using endpoint::Method;
using Report = schema::UpdateReport;
using Stage = Report::Stage;

struct Device {
  std::string id;
  bool online = true;
  bool fragile = false;  // The release "bad" fails on it.
  Stage prepares = Report::READY;
  std::string runs = {};
  std::string locked_group = {};
};

class EdgeFleet : public testing::Test {
 protected:
  static constexpr Duration kTick = 30s;

  static Settings patient() {
    Settings settings;
    settings.heartbeats.min_ttl = settings.heartbeats.grace = 40s;
    return settings;
  }

  void add_devices(size_t count) {
    while (devices.size() < count) {
      const Device& device = devices.emplace_back(Device{cluster.add_node()});
      schema::NodeRegisterRequest request;
      *request.mutable_node() = cluster.snapshot().node(*NodeId::parse(device.id))->decode();
      model::describe_edge({.enabled = true, .ping_interval = 40s, .batch_deadline = 1h}, *request.mutable_node());
      (*request.mutable_node()->mutable_attributes())[model::kJobFeaturesAttribute] = "together,order";
      cluster.call<Method::kNodeRegister>(request);
    }
  }

  void set_version(const Device& device, std::string_view version) {
    schema::NodeRegisterRequest request;
    *request.mutable_node() = cluster.snapshot().node(*NodeId::parse(device.id))->decode();
    (*request.mutable_node()->mutable_attributes())["steppe.version"] = version;
    request.mutable_node()->set_status("initializing");  // as an agent that has just started
    cluster.call<Method::kNodeRegister>(request);
  }

  void release(const std::string& name, const std::string& type = "system", int64_t parallel = 1) {
    schema::Job job = test_job("app", 1, type);
    schema::TaskGroup& group = *job.mutable_task_groups(0);
    (*group.mutable_tasks(0)->mutable_env())["RELEASE"] = name;
    if (type != "sysbatch") (*job.mutable_meta())["steppe_verdict"] = verdict;
    if (type != "sysbatch") {
      group.mutable_update()->set_max_parallel(parallel);
      group.mutable_update()->set_auto_revert(auto_revert);
    }
    cluster.call<Method::kJobRegister>(registration(job));
  }

  // Returns what the device says of the allocation one step later.
  static schema::Allocation advance(Device& device, const schema::Allocation& alloc) {
    schema::Allocation next;
    next.set_id(alloc.id());
    next.set_client_status(alloc.desired_status() == "run" ? "running" : "complete");
    (*next.mutable_task_states())["t"].set_started_at(1);
    if (alloc.desired_status() != "run") return next;

    device.runs = model::find_group(alloc.job(), alloc.task_group())->tasks(0).env().at("RELEASE");
    const bool works = !device.fragile || device.runs != "bad";
    if (!alloc.task_states().empty()) {
      next.mutable_deployment_status()->set_healthy(works);
      if (!works) next.set_client_status("failed");
    }

    if (const auto asked = model::ordered_version(alloc, alloc.job().version())) {
      Report report;
      report.set_version(*asked);
      report.set_turn(alloc.update_order().turn());
      report.set_stage(alloc.task_group() == device.locked_group ? Report::LOCKED : device.prepares);
      report.set_message("404");
      model::add_update_report(report, next);
    }
    return next;
  }

  io::Task<void> step(Device& device) {
    schema::NodeUpdateStatusRequest beat;
    beat.set_node_id(device.id);
    beat.set_secret_id("secret-" + device.id);
    beat.set_status("ready");
    const auto heard = co_await cluster.dispatcher->call<Method::kNodeUpdateStatus>(beat, cluster.context());
    EXPECT_TRUE(heard.ok());

    const schema::AllocUpdateRequest report = report_of(device);
    if (report.alloc().empty()) co_return;
    const auto told = co_await cluster.dispatcher->call<Method::kNodeUpdateAlloc>(report, cluster.context());
    EXPECT_TRUE(told.ok());
  }

  io::Task<void> step_all() {
    io::Scope steps(cluster.loop);
    for (Device& device : devices) {
      if (device.online) steps.spawn(step(device));
    }
    co_await steps.join();
  }

  schema::AllocUpdateRequest report_of(Device& device) {
    schema::AllocUpdateRequest report;
    report.set_node_id(device.id);
    report.set_secret_id("secret-" + device.id);

    const state::Snapshot snapshot = cluster.snapshot();
    for (const state::AllocView& view : snapshot.allocs_by_node(*NodeId::parse(device.id))) {
      if (view.client_terminal()) continue;
      const schema::Allocation alloc = view.decode(state::WithJob::kNo);
      const bool steady = alloc.client_status() == "running" && alloc.deployment_status().has_healthy();
      if (!steady || view.terminal() || model::ordered_version(alloc, view.job().version()))
        *report.add_alloc() = advance(device, view.decode(state::WithJob::kYes));
    }
    return report;
  }

  void pass(Duration time) {
    for (; time > 0s; time -= kTick) {
      const MonoTime next = cluster.loop.now() + kTick;
      cluster.run(step_all());
      cluster.run_for(next - cluster.loop.now());
    }
  }

  // Each device is online for 10 of 20 minutes, at times of its own.
  void pass_coming_and_going(Duration time) {
    for (; time > 0s; time -= kTick, ++ticks) {
      for (size_t i = 0; i < devices.size(); ++i) devices[i].online = (ticks + i * 7) % 40 < 20;
      pass(kTick);
    }
  }

  ptrdiff_t running(const std::string& name) const { return std::ranges::count(devices, name, &Device::runs); }
  schema::Deployment deployment() { return cluster.snapshot().latest_deployment("default", "app")->decode(); }

  void begin_with(size_t count, const std::string& type = "system") {
    add_devices(count);
    release("first", type);
    pass(2min);
    ASSERT_EQ(deployment().status(), "successful");
  }

  TestCluster cluster{1, patient()};
  std::vector<Device> devices;
  size_t ticks = 0;
  bool auto_revert = true;
  std::string verdict = "job";
};

class BelowTheFloor : public EdgeFleet, public testing::WithParamInterface<const char*> {};
INSTANTIATE_TEST_SUITE_P(Verdicts, BelowTheFloor, testing::Values("job", "device"));

TEST_P(BelowTheFloor, ADeviceHoldsNoUpdateUpAndFollowsAfterItsUpgrade) {
  verdict = GetParam();
  begin_with(3);
  set_version(devices[0], "0.2.0");
  release("good");
  pass(10min);
  EXPECT_EQ(devices[0].runs, "first");
  EXPECT_EQ(running("good"), 2);
  EXPECT_EQ(deployment().status(), "successful");

  set_version(devices[0], kReleaseVersion);
  pass(5min);
  EXPECT_EQ(running("good"), 3);
}

TEST_F(EdgeFleet, ADownloadOutlastsTheProgressDeadline) {
  begin_with(2);
  devices[1].online = false;
  pass(5min);
  devices[1].prepares = Report::DOWNLOADING;
  release("good", "system", 2);
  devices[1].online = true;
  pass(30min);
  EXPECT_EQ(running("good"), 1);
  EXPECT_EQ(deployment().status(), "running");

  devices[1].prepares = Report::READY;
  pass(3min);
  EXPECT_EQ(running("good"), 2);
  EXPECT_EQ(deployment().status(), "successful");
}

TEST_F(EdgeFleet, AFailedDownloadFailsTheDeploymentAndStopsNothing) {
  begin_with(1, "service");
  devices[0].prepares = Report::FAILED;
  release("good", "service");
  cluster.settle();
  const DeploymentId id = *DeploymentId::parse(deployment().id());

  pass(3min);
  EXPECT_EQ(cluster.snapshot().deployment(id)->decode().status_description(),
            "Failed due to a download on node n: 404 - rolling back to job version 0");
  ASSERT_EQ(cluster.allocs("app").size(), 1U);
  EXPECT_EQ(cluster.allocs("app")[0].desired_status(), "run");
}

TEST_F(EdgeFleet, TheSameJobIsANewVersionOnlyAfterAFailedDownload) {
  auto_revert = false;
  begin_with(2);
  const auto version_after_release = [&](Stage stage) {
    devices[1].prepares = stage;
    release("good");
    pass(5min);
    return deployment().job_version();
  };

  EXPECT_EQ(version_after_release(Report::DOWNLOADING), 1U);
  EXPECT_EQ(version_after_release(Report::FAILED), 1U);
  EXPECT_EQ(deployment().status(), "failed");

  EXPECT_EQ(version_after_release(Report::READY), 2U);
  EXPECT_EQ(running("good"), 2);
  EXPECT_EQ(version_after_release(Report::READY), 2U);
}

TEST_F(EdgeFleet, LockedDevicesLetOthersGoAhead) {
  begin_with(4);
  for (size_t i = 1; i < devices.size(); ++i) devices[i].prepares = Report::LOCKED;
  release("good");
  pass(20min);
  EXPECT_EQ(running("good"), 1);
  EXPECT_EQ(deployment().status(), "running");
}

TEST_F(EdgeFleet, AServiceWaitsForItsDeviceAndIsUpdatedThere) {
  begin_with(1, "service");
  add_devices(2);
  devices[0].online = false;
  pass(10min);
  release("good", "service");
  pass(30h);
  ASSERT_EQ(cluster.allocs("app").size(), 1U);

  devices[0].online = true;
  pass(4min);
  EXPECT_EQ(devices[0].runs, "good");
  EXPECT_EQ(deployment().status(), "successful");
}

TEST_F(EdgeFleet, TheFirstLateFailureSparesTheOtherLateDevices) {
  begin_with(3);
  devices[1].online = devices[2].online = false;
  devices[1].fragile = devices[2].fragile = true;
  pass(5min);
  release("bad");
  pass(5min);
  ASSERT_EQ(deployment().status(), "successful");

  devices[1].online = devices[2].online = true;
  pass(10min);
  EXPECT_EQ(running("first"), 3);
  EXPECT_EQ(std::ranges::count(cluster.allocs("app"), "failed", &schema::Allocation::client_status), 1);
}

TEST_F(EdgeFleet, AServiceThatFailsOnADeviceIsRevertedAtOnce) {
  begin_with(1, "service");
  devices[0].fragile = true;
  release("bad", "service");
  pass(4min);
  EXPECT_EQ(devices[0].runs, "first");
  EXPECT_EQ(deployment().job_version(), 2U);
}

TEST_F(EdgeFleet, ADeviceWhoseOldAllocationWasStoppedIsStillLate) {
  begin_with(2);
  devices[1].online = false;
  devices[1].fragile = true;
  pass(5min);
  release("bad");
  pass(5min);

  schema::AllocStopRequest stop;
  stop.set_alloc_id(cluster.snapshot().allocs_by_node(*NodeId::parse(devices[1].id)).front().id().text());
  cluster.call<Method::kAllocStop>(stop);
  devices[1].online = true;
  pass(10min);
  EXPECT_EQ(running("first"), 2);
}

TEST_F(EdgeFleet, ASysbatchJobWaitsUntilTheDeadline) {
  add_devices(2);
  pass(1min);
  devices[0].online = devices[1].online = false;
  pass(5min);
  release("once", "sysbatch");

  for (Device& device : devices) {
    pass(40min);
    cluster.call<Method::kSystemGarbageCollect>({});
    device.online = true;
  }
  pass(3min);
  EXPECT_EQ(devices[0].runs, "once");
  EXPECT_EQ(devices[1].runs, "");
}

// Two devices on which the release "bad" fails, and whose checks fail for a while, as after a reboot.
class TroubledDevices : public EdgeFleet {
 protected:
  void SetUp() override {
    verdict = "device";
    begin_with(2);
    pass(15min);
    for (Device& device : devices) device.fragile = true;
    report_checks("critical");
    pass(kTick);
  }

  void report_checks(const std::string& status) {
    for (const schema::Allocation& alloc : cluster.allocs("app")) {
      if (alloc.desired_status() != "run") continue;

      schema::AllocUpdateRequest report;
      report.set_node_id(alloc.node_id());
      report.set_secret_id("secret-" + alloc.node_id());
      schema::Allocation& next = *report.add_alloc();
      next.set_id(alloc.id());
      next.set_client_status("running");
      schema::TaskState& task = (*next.mutable_task_states())["t"];
      task.set_state("running");
      task.set_started_at(1);
      (*task.add_events()->mutable_details())[model::kTaskCheckStatus] = status;
      cluster.call<Method::kNodeUpdateAlloc>(report);
    }
  }

  std::string newest_release() {
    return cluster.snapshot().job("default", "app")->decode().task_groups(0).tasks(0).env().at("RELEASE");
  }
};

TEST_F(TroubledDevices, TroubleThatEndedBeforeAVersionDoesNotExcuseIt) {
  report_checks("passing");
  pass(1min);
  release("bad", "system", 2);
  pass(4min);
  EXPECT_EQ(newest_release(), "first");
  EXPECT_EQ(running("first"), 2);
}

TEST_F(TroubledDevices, AVersionThatFailsDuringTroubleIsRevertedAfterItsSecondTry) {
  release("bad", "system", 2);
  pass(4min);
  EXPECT_EQ(newest_release(), "bad");
  EXPECT_EQ(running("first"), 2);

  pass(15min);
  EXPECT_EQ(newest_release(), "first");
  EXPECT_EQ(running("first"), 2);
}

// Groups that stay together on three devices. The parameter is the job's type.
class EdgeProject : public EdgeFleet, public testing::WithParamInterface<const char*> {
 protected:
  using Parts = std::map<std::string, std::string>;  // the release of each group

  void SetUp() override {
    add_devices(3);
    for (Device& device : devices) device.fragile = true;
    up(first);
    pass(3min);
    ASSERT_EQ(deployment().status(), "successful");
  }

  void up(const Parts& parts, const std::function<void(schema::TaskGroup&)>& change = {}) {
    const bool is_service = std::string_view(GetParam()) == "service";
    schema::Job job = test_job("app", is_service ? 3 : 1, GetParam());
    (*job.mutable_meta())[job_settings::kTogether.key] = "true";
    (*job.mutable_meta())[job_settings::kVerdict.key] = "device";
    if (!probation.empty()) (*job.mutable_meta())[job_settings::kProbation.key] = probation;
    if (is_service) (*job.mutable_meta())[job_settings::kInstances.key] = "3";

    const schema::TaskGroup pattern = job.task_groups(0);
    job.clear_task_groups();
    for (const auto& [name, release] : parts) {
      schema::TaskGroup& group = *job.add_task_groups() = pattern;
      group.set_name(name);
      group.add_networks()->set_mode("host");
      group.mutable_update()->set_max_parallel(1);
      if (is_service) group.add_constraints()->set_operand("distinct_hosts");
      if (name == "web") (*group.mutable_meta())[job_settings::kAfter.key] = "api:healthy";
      (*group.mutable_tasks(0)->mutable_env())["RELEASE"] = release;
      if (change) change(group);
    }
    cluster.call<Method::kJobRegister>(registration(job));
  }

  // Counts the devices that run just these parts, in one version.
  ptrdiff_t having(const Parts& parts) {
    const state::Snapshot snapshot = cluster.snapshot();
    return std::ranges::count_if(devices, [&](const Device& device) {
      Parts found;
      std::set<uint64_t> versions;
      for (const state::AllocView& alloc : snapshot.allocs_by_node(*NodeId::parse(device.id))) {
        if (alloc.terminal()) continue;
        const schema::Job job = alloc.job().decode();
        found[std::string(alloc.task_group())] +=
            model::find_group(job, alloc.task_group())->tasks(0).env().at("RELEASE");
        versions.insert(job.version());
      }
      return found == parts && versions.size() == 1;
    });
  }

  // The device reports two crashes in each group.
  // Crashes count once they have gone on for a minute.
  void crash_late(Device& device) {
    for (int time = 0; time < 3; ++time) {
      report_crashes(device);
      pass(kTick);
    }
  }

  void report_crashes(Device& device) {
    schema::AllocUpdateRequest report = report_of(device);
    for (const schema::Allocation& alloc : cluster.allocs("app")) {
      if (alloc.node_id() != device.id || alloc.desired_status() != "run") continue;

      schema::Allocation& next = *report.add_alloc();
      next.set_id(alloc.id());
      next.set_client_status("running");
      for (const char* type : {"Terminated", "Restarting", "Terminated", "Restarting"}) {
        schema::TaskEvent& event = *(*next.mutable_task_states())["t"].add_events();
        event.set_type(type);
        event.set_time(cluster.loop.wall().unix_ns);
        (*event.mutable_details())["restart_reason"] = "Restart within policy";
      }
    }
    cluster.call<Method::kNodeUpdateAlloc>(report);
  }

  std::string probation;
  const Parts first{{"api", "1"}, {"db", "1"}, {"old", "1"}, {"web", "1"}};
  const Parts second{{"api", "2"}, {"db", "1"}, {"new", "2"}, {"web", "2"}};
};

INSTANTIATE_TEST_SUITE_P(, EdgeProject, testing::Values("system", "service"));

TEST_P(EdgeProject, OneDeviceChangesAtATime) {
  up(second);
  for (int tick = 0; tick < 30; ++tick) {
    pass(kTick);
    ASSERT_GE(having(first) + having(second), 2);
  }
  EXPECT_EQ(having(second), 3);
  EXPECT_EQ(deployment().status(), "successful");
}

TEST_P(EdgeProject, ABadGroupTakesTheOthersBackAndReachesOneDevice) {
  Parts bad = second;
  bad["web"] = "bad";
  up(bad);
  pass(15min);
  EXPECT_EQ(having(first), 3);
  EXPECT_EQ(deployment().status(), "failed");
  EXPECT_EQ(std::ranges::count(cluster.allocs("app"), "new", &schema::Allocation::task_group), 1);
  EXPECT_EQ(std::ranges::count(cluster.allocs("app"), "db", &schema::Allocation::task_group), 3);
}

TEST_P(EdgeProject, AGroupServesOnIfTheOneBeforeItFails) {
  Parts bad = second;
  bad["api"] = "bad";
  up(bad);
  pass(15min);
  EXPECT_EQ(having(first), 3);
  EXPECT_EQ(std::ranges::count(cluster.allocs("app"), "web", &schema::Allocation::task_group), 3);
}

TEST_P(EdgeProject, ALockInOneGroupHoldsItsWholeDevice) {
  devices[0].locked_group = "web";
  up(second);
  pass(30min);
  EXPECT_EQ(having(first), 1);
  EXPECT_EQ(having(second), 2);
  EXPECT_EQ(deployment().status(), "running");

  devices[0].locked_group.clear();
  pass(5min);
  EXPECT_EQ(having(second), 3);
}

TEST_P(EdgeProject, ADeviceThatLeavesBetweenTwoGroupsKeepsItsTurn) {
  devices[1].locked_group = devices[2].locked_group = "web";
  up(second);
  for (int tick = 0; tick < 10 && having(first) == 3; ++tick) pass(kTick);
  devices[0].online = false;
  devices[1].locked_group = devices[2].locked_group = "";
  pass(30min);
  EXPECT_EQ(having(first), 2);

  devices[0].online = true;
  pass(15min);
  EXPECT_EQ(having(second), 3);
}

io::Task<void> carry_no_late_verdicts(Core& core) {
  schema::JobReleases releases;
  const state::Snapshot snapshot = core.store.snapshot();
  if (const auto job = snapshot.job("default", "app")) releases.set_job_create_index(job->create_index());
  releases.set_no_late_verdicts(true);
  ItemBatch batch;
  batch.put(tables::kJobReleases, state::job_key("default", "app"), releases);
  EXPECT_TRUE((co_await batch.commit(core)).ok());
}

TEST_P(EdgeProject, AMigratedChoiceAgainstLateVerdictsHoldsForTheNextVersion) {
  cluster.run(carry_no_late_verdicts(cluster.server->core()));
  up(second);
  pass(9min);
  ASSERT_EQ(having(second), 3);
  crash_late(devices[0]);
  pass(5min);
  EXPECT_EQ(having(second), 3);
}

TEST_P(EdgeProject, LateCrashesSendADeviceBackByDefault) {
  up(second);
  pass(9min);
  ASSERT_EQ(having(second), 3);
  crash_late(devices[0]);
  pass(5min);
  EXPECT_EQ(having(first), 1);
}

TEST_P(EdgeProject, TwoReleasesThatCrashLateLeaveTheDevicesOnTheGoodOne) {
  probation = "1h";
  for (const char* release : {"2", "3"}) {
    up({{"api", release}}, [](schema::TaskGroup& group) { group.mutable_update()->set_auto_revert(true); });
    pass(9min);
    ASSERT_EQ(having({{"api", release}}), 3);
  }

  for (int round = 0; round < 8; ++round) {
    for (Device& device : devices) {
      if (device.runs != "1") crash_late(device);
    }
    pass(9min);
  }
  EXPECT_EQ(having(first), 3);
}

class EdgeSystemProject : public EdgeProject {};
INSTANTIATE_TEST_SUITE_P(, EdgeSystemProject, testing::Values("system"));

TEST_P(EdgeSystemProject, ADeviceWithoutRoomForAllGroupsTakesNone) {
  up(second, [](schema::TaskGroup& group) {
    auto& resources = *group.mutable_tasks(0)->mutable_resources();
    if (group.name() == "db") return;
    resources.set_cpu(4 * resources.cpu());
    resources.set_memory_mb(4 * resources.memory_mb());
  });
  pass(10min);
  EXPECT_EQ(having(first), 3);
}

TEST_P(EdgeSystemProject, ACanaryIsAWholeDevice) {
  up(second, [](schema::TaskGroup& group) { group.mutable_update()->set_canary(10); });
  pass(15min);
  EXPECT_EQ(having(first), 2);
  EXPECT_EQ(having(second), 1);

  schema::DeploymentPromoteRequest promote;
  promote.set_deployment_id(deployment().id());
  promote.set_all(true);
  cluster.call<Method::kDeploymentPromote>(promote);
  pass(15min);
  EXPECT_EQ(having(second), 3);
  EXPECT_EQ(deployment().status(), "successful");
}

}  // namespace steppe::server::edge_fleet_test
