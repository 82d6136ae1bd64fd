#include "agent/client/alloc_hooks/services_hook.h"

#include "agent/client/alloc_hooks/alloc_test_world.h"
#include "agent/client/services/service_registry.h"

namespace steppe::client::test {
namespace {

class FakeRegistry final : public ServiceRegistry {
 public:
  explicit FakeRegistry(io::Loop& loop) : loop_(loop) {}

  void enroll(const std::string&, const AllocChecks*) override {}
  void reserve(const std::string&, std::vector<uint16_t>) override {}
  void script_has_run(const std::string&, std::string_view, const std::string&) override {}
  std::string node_address() const override { return "10.0.0.5"; }

  Result<> publish(const std::string&, std::vector<ServiceSpec> services) override {
    std::string& text = published.emplace_back();
    for (const ServiceSpec& service : services) {
      text += service.instance.name();
      for (const schema::CheckState& check : service.instance.checks()) text += ":" + check.status();
    }
    return listing;
  }

  io::Task<ProbeResult> probe(const CheckSpec&, io::Deadline deadline) override {
    ++probes;
    (void)co_await io::sleep_for(loop_, 10ms, deadline.stop);
    co_return result;
  }

  ProbeResult result{CheckStatus::kPassing, "200 OK"};
  std::vector<std::string> published;  // "NAME:STATUS"; empty: all are withdrawn
  Result<> listing;
  int probes = 0;

 private:
  io::Loop& loop_;
};

class ServicesHookTest : public AllocHookWorld {
 protected:
  ServicesHookTest() {
    merge(alloc_, R"(allocated_resources { shared { ports { label: "http" value: 21000 host_ip: "10.0.0.5" } } })");
    merge(task(), R"(services { name: "api" provider: "nomad" port_label: "http"
                                checks { name: "up" type: "tcp" interval: 10000000000 check_restart { limit: 3 } } })");
  }

  std::unique_ptr<AllocHook> make(const AllocHookContext& context) override {
    return make_services_hook(context, input(), &registry_, &networks_);
  }

  void enter(TaskPhase phase) {
    input_.tasks[0].phase = phase;
    hook().watch(input());
    loop_.run_for(1s);
  }

  void add_checks(int count) {
    schema::Service& service = *task().mutable_services(0);
    for (int i = 0; i < count; ++i) {
      schema::ServiceCheck check = service.checks(0);
      check.set_name(std::to_string(i));
      *service.add_checks() = std::move(check);
    }
  }

  FakeRegistry registry_{loop_};
};

TEST_F(ServicesHookTest, ATasksServiceIsOfferedOnceItRunsAndPassesAfterItsCheck) {
  ASSERT_TRUE(prepare().ok());
  enter(TaskPhase::kStarting);
  EXPECT_TRUE(registry_.published.empty());

  enter(TaskPhase::kRunning);
  EXPECT_THAT(registry_.published, testing::ElementsAre("api:critical", "api:passing"));
  EXPECT_FALSE(report().unhealthy.has_value());
}

TEST_F(ServicesHookTest, AGroupsServiceWaitsForItsNetwork) {
  merge(group(), R"(services { name: "front" provider: "nomad" })");
  enter(TaskPhase::kWaiting);
  EXPECT_EQ(report().unhealthy, "the group's network is not there");

  networks_.attached = true;
  enter(TaskPhase::kWaiting);
  EXPECT_THAT(registry_.published, testing::ElementsAre("front"));
}

TEST_F(ServicesHookTest, AFailingCheckIsReportedAndRestartsItsTaskAtTheLimit) {
  enter(TaskPhase::kRunning);
  registry_.result = {CheckStatus::kCritical, "connection refused"};
  loop_.run_for(25s);
  EXPECT_EQ(registry_.published.back(), "api:critical");
  EXPECT_EQ(report().unhealthy, "check \"up\" is critical: connection refused");
  EXPECT_TRUE(restarts_.empty());

  loop_.run_for(10s);
  EXPECT_THAT(restarts_, testing::ElementsAre("web"));
}

TEST_F(ServicesHookTest, AnUnknownPortIsAnEventAndHoldsUpADeployment) {
  task().mutable_services(0)->set_port_label("admin");
  enter(TaskPhase::kRunning);
  EXPECT_THAT(events_, testing::ElementsAre(testing::HasSubstr("admin")));
  EXPECT_TRUE(report().unhealthy.has_value());
}

TEST_F(ServicesHookTest, AHealthyServiceIsNeverReportedOtherwiseAfterAKill) {
  enter(TaskPhase::kRunning);
  registry_.published.clear();
  recover();
  loop_.run_for(1min);
  EXPECT_THAT(registry_.published, testing::ElementsAre("api:passing"));
}

TEST_F(ServicesHookTest, ServicesThatCannotBeListedAreOneEventAndHoldUpADeployment) {
  registry_.listing = Error(Code::kExhausted, "too large");
  enter(TaskPhase::kRunning);
  EXPECT_THAT(events_, testing::ElementsAre(testing::HasSubstr("too large")));
  EXPECT_EQ(report().unhealthy, "too large");
}

TEST_F(ServicesHookTest, AServiceThatStaysListedIsNotWithdrawnForARestart) {
  enter(TaskPhase::kRunning);
  input_.tasks[0].stays_listed = true;
  enter(TaskPhase::kStopping);
  ++input_.tasks[0].attempt;
  input_.tasks[0].stays_listed = false;
  enter(TaskPhase::kRunning);
  EXPECT_THAT(registry_.published, testing::ElementsAre("api:critical", "api:passing", "api:passing"));

  enter(TaskPhase::kStopping);
  EXPECT_EQ(registry_.published.back(), "");
}

TEST_F(ServicesHookTest, AStopWithdrawsTheServiceAndEndsItsChecks) {
  enter(TaskPhase::kRunning);
  input_.phase = AllocInput::Phase::kStopping;
  enter(TaskPhase::kRunning);
  EXPECT_EQ(registry_.published.back(), "");

  release();
  EXPECT_EQ(scope_->running(), 0u);
  loop_.run_for(1min);
  EXPECT_EQ(registry_.probes, 1);
}

TEST_F(ServicesHookTest, ManyResultsArePublishedTogetherAndBeforeADeploymentGoesOn) {
  add_checks(299);
  enter(TaskPhase::kRunning);
  for (int i = 0; i < 500 && report().unhealthy; ++i) loop_.run_for(10ms);
  EXPECT_GE(registry_.probes, 300);
  EXPECT_LE(registry_.published.size(), 6u);
  EXPECT_FALSE(registry_.published.back().contains("critical"));

  registry_.result = {CheckStatus::kCritical, "connection refused"};
  loop_.run_for(15s);
  EXPECT_LE(registry_.published.size(), 12u);
  EXPECT_FALSE(registry_.published.back().contains("passing"));
}

TEST_F(ServicesHookTest, NothingRunsOrIsPublishedOnceTheAgentLeaves) {
  add_checks(299);
  enter(TaskPhase::kRunning);
  end_scope();

  registry_.probes = 0;
  registry_.published.clear();
  loop_.run_for(1min);
  EXPECT_EQ(registry_.probes, 0);
  EXPECT_TRUE(registry_.published.empty());
}

}  // namespace
}  // namespace steppe::client::test
