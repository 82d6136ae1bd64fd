#pragma once

#include "agent/monitoring/conditions/monitor.h"
#include "agent/schema/services.pb.h"
#include "agent/server/test_cluster.h"

namespace steppe::conditions {

// A server with one node and a Monitor. The test plays the node.
class WatchedCluster : public testing::Test {
 protected:
  using Method = endpoint::Method;

  WatchedCluster() {
    cluster.make_keys();
    duties.spawn(monitor.run(duties.token()));
  }

  void TearDown() override {
    duties.request_stop();
    cluster.run(duties.join());
  }

  void pass(std::chrono::seconds time) {
    for (int64_t second = 0; second < time.count(); ++second) {
      cluster.heartbeat(node);
      cluster.run_for(std::chrono::seconds(1));
    }
  }

  void submit(const schema::Job& job) {
    cluster.call<Method::kJobRegister>(server::registration(job));
    cluster.settle();
  }

  // Returns the ids of its allocations, in order.
  std::vector<std::string> deploy(const std::string& job, int64_t count) {
    submit(server::test_job(job, count));
    std::vector<std::string> ids;
    for (const schema::Allocation& alloc : cluster.allocs(job)) {
      cluster.report(node, alloc.id(), "running", true);
      ids.push_back(alloc.id());
    }
    pass(std::chrono::seconds(2));
    std::ranges::sort(ids);
    return ids;
  }

  void report_check(const std::string& alloc, const std::string& status) {
    schema::CatalogReportRequest request;
    request.set_node_id(node);
    request.set_secret_id("secret-" + node);
    request.add_sets()->set_id(alloc);

    schema::ServiceInstance& service = *request.mutable_sets(0)->add_services();
    service.set_id("_nomad-task-" + alloc);
    service.set_name("web");
    service.set_provider("nomad");
    schema::CheckState& check = *service.add_checks();
    check.set_type("http");
    check.set_status(status);
    check.set_output("HTTP GET /ready: 404 Not Found Output: private");
    check.set_observed_bytes(std::ssize(std::string_view("HTTP GET /ready: 404 Not Found")));
    cluster.call<Method::kCatalogReport>(request);
  }

  // The task "main" runs again after these events.
  void report_restart(const std::string& id, const std::vector<std::string>& events,
                      const std::string& true_detail = "") {
    schema::AllocUpdateRequest update;
    update.set_node_id(node);
    update.set_secret_id("secret-" + node);
    schema::Allocation& alloc = *update.add_alloc();
    alloc.set_id(id);
    alloc.set_node_id(node);
    alloc.set_client_status("running");

    schema::TaskState& task = (*alloc.mutable_task_states())["main"];
    task.set_state("running");
    task.set_restarts(1);
    task.set_started_at(cluster.loop.wall().unix_ns);
    for (const std::string& type : events) {
      schema::TaskEvent& event = *task.add_events();
      event.set_type(type);
      event.set_exit_code(type == "Terminated" ? 3 : 0);
      if (!true_detail.empty()) (*event.mutable_details())[true_detail] = "true";
    }
    cluster.call<Method::kNodeUpdateAlloc>(update);
  }

  // All that the leader had in memory is lost.
  void elect_again() {
    cluster.run(cluster.server->revoke());
    cluster.run_for(std::chrono::seconds(5));
    cluster.server->establish();
  }

  // A line for each active condition.
  std::string account() const {
    std::string out;
    for (const auto& [id, one] : monitor.tracker().active()) out += one.kind() + ": " + one.cause() + "\n";
    return out;
  }

  server::TestCluster cluster;
  std::string node = cluster.add_node();
  std::vector<server::MemberHealth> members;
  Monitor monitor{cluster.server->core(), [this] { return members; }};
  io::Scope duties{cluster.loop};
};

}  // namespace steppe::conditions
