#include <gmock/gmock.h>

#include "agent/model/agent_ports.h"
#include "agent/model/canonicalize.h"
#include "agent/monitoring/conditions/test_watched_cluster.h"

namespace steppe::conditions {
namespace {

class InstanceConditions : public WatchedCluster {
 protected:
  void pause_scheduler(bool paused) {
    schema::SchedulerSetConfigurationRequest request;
    request.mutable_config()->set_pause_eval_broker(paused);
    cluster.call<Method::kOperatorSchedulerSetConfiguration>(request);
  }

  void reserve_for_agent(const std::string& ports) {
    schema::NodeRegisterRequest request;
    schema::Node& changed = *request.mutable_node();
    if (const auto stored = cluster.snapshot().node(NodeId::parse(node).value())) changed = stored->decode();
    changed.set_secret_id("secret-" + node);
    changed.mutable_node_resources()->add_node_networks()->add_addresses()->set_address("10.0.0.1");
    (*changed.mutable_attributes())[model::kAgentPortsAttribute] = ports;
    changed.mutable_reserved_resources()->mutable_networks()->set_reserved_host_ports(ports);
    cluster.call<Method::kNodeRegister>(request);
    pass(std::chrono::seconds(3));
  }

  void run_on_port(const std::string& name, int number) {
    schema::Job job = server::test_job(name, 1);
    schema::Port& port = *job.mutable_task_groups(0)->add_networks()->add_reserved_ports();
    port.set_label("p");
    port.set_value(number);
    submit(job);
    cluster.obey(node);
  }
};

io::Task<void> store_job(server::Core& core, schema::Job job) {
  schema::LogJobRegister command;
  *command.mutable_job() = std::move(job);
  EXPECT_TRUE((co_await core.commands.request(schema::LOG_JOB_REGISTER, command)).ok());
}

TEST_F(InstanceConditions, AnIgnoredScheduleIsNamedAndAPauseHasNoDeadline) {
  schema::Job job = server::test_job("rig", 1);
  schema::TaskScheduleCron& cron = *job.mutable_task_groups(0)->mutable_tasks(0)->mutable_schedule()->mutable_cron();
  cron.set_start("0 22 * * * *");
  cron.set_end("0 6");

  // An earlier release has stored it without the constraint of a group that keeps hours.
  schema::Job stored = job;
  model::canonicalize(&stored);
  cluster.run(store_job(cluster.server->core(), stored));
  pass(std::chrono::seconds(5));
  EXPECT_THAT(account(), testing::HasSubstr("schedule-ignored"));

  schema::NodeRegisterRequest upgrade;
  if (const auto old = cluster.snapshot().node(NodeId::parse(node).value())) *upgrade.mutable_node() = old->decode();
  upgrade.mutable_node()->set_secret_id("secret-" + node);
  (*upgrade.mutable_node()->mutable_attributes())["steppe.task_schedules"] = "true";
  cluster.call<Method::kNodeRegister>(upgrade);
  submit(job);
  ASSERT_EQ(cluster.allocs("rig").size(), 1U);

  schema::AllocUpdateRequest update;
  update.set_node_id(node);
  update.set_secret_id("secret-" + node);
  schema::Allocation& alloc = *update.add_alloc();
  alloc.set_id(cluster.allocs("rig")[0].id());
  alloc.set_node_id(node);
  alloc.set_client_status("running");
  schema::TaskState& task = (*alloc.mutable_task_states())["main"];
  task.set_state("pending");
  task.set_paused("scheduled_pause");
  task.add_events()->set_type("Driver Failure");
  cluster.call<Method::kNodeUpdateAlloc>(update);

  pass(std::chrono::minutes(15));
  EXPECT_EQ(account(), "");
  const state::Snapshot snapshot = cluster.snapshot();
  const auto deployment = snapshot.latest_deployment("default", "rig");
  EXPECT_TRUE(deployment && deployment->active());
}

TEST_F(InstanceConditions, AJobOfAnyTypeThatIsNotScheduledHasOne) {
  pause_scheduler(true);
  for (const char* type : {"service", "batch", "system"}) {
    schema::Job job = server::test_job(type, 1);
    job.set_type(type);
    cluster.call<Method::kJobRegister>(server::registration(job));
  }
  pass(std::chrono::seconds(20));
  EXPECT_EQ(account(), "");

  pass(std::chrono::seconds(20));
  EXPECT_EQ(monitor.tracker().active().size(), 3U);
  EXPECT_THAT(account(),
              testing::ContainsRegex("instances-missing: .* has 0 of 1 instance: its evaluation has not run"));

  pause_scheduler(false);
  pass(std::chrono::seconds(20));
  EXPECT_EQ(account(), "");
}

TEST_F(InstanceConditions, AnAllocationThatNeverStartsCountsAsMissing) {
  schema::Job job = server::test_job("work", 2);
  job.set_type("batch");
  submit(job);
  cluster.report(node, cluster.allocs("work").at(0).id(), "complete");
  pass(std::chrono::minutes(9));
  EXPECT_EQ(account(), "");

  pass(std::chrono::minutes(2));
  EXPECT_THAT(account(), testing::HasSubstr("has 1 of 2 instances: an allocation has been pending"));
}

TEST_F(InstanceConditions, ANewlyReservedPortConcernsOnlyItsJob) {
  reserve_for_agent("4646");
  run_on_port("boot", 4650);
  reserve_for_agent("4646,4650");
  EXPECT_THAT(account(), testing::ContainsRegex("port-reserved: .* reserves port 4650"));

  run_on_port("web", 80);
  EXPECT_EQ(cluster.allocs("web").size(), 1U);

  reserve_for_agent("4646");
  pass(std::chrono::seconds(20));
  EXPECT_EQ(account(), "");
}

}  // namespace
}  // namespace steppe::conditions
