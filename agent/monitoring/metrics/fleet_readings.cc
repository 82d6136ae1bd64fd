#include "agent/monitoring/metrics/fleet_readings.h"

#include <algorithm>
#include <map>

#include "agent/monitoring/metrics/fleet_metrics.h"
#include "agent/schema/agent.pb.h"
#include "agent/schema/readings.pb.h"
#include "agent/state/edge/edge_nodes.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;

constexpr Duration kEdgeReadingsAge = std::chrono::minutes(5), kLeastReadingsAge = std::chrono::seconds(5);
constexpr Duration kReadingsRetry = std::chrono::minutes(1);
// Together they stay below the ten seconds that Prometheus waits.
constexpr Duration kAskingTime = std::chrono::seconds(3), kAnswerTime = std::chrono::seconds(5);
constexpr size_t kNodesAskedAtOnce = 128;

Outcome<Duration> edge_age_of(const schema::FleetReadingsRequest& request) {
  if (request.max_age().empty()) return kEdgeReadingsAge;

  const Result<Duration> age = parse_duration(request.max_age());
  if (age.ok() && *age >= kLeastReadingsAge && *age <= std::chrono::hours(24)) return *age;
  return endpoint::bad_request("max_age must be a duration from 5s to 24h");
}

std::string why_unanswered(const Error& error) {
  if (error.code() == Code::kNotHere) return "no server has a connection to it";
  return error.code() == Code::kTimeout ? "it did not answer in time" : error.message();
}

class FleetReadings {
 public:
  FleetReadings(Core& core, endpoint::Caller& nodes) : core_(core), nodes_(nodes) {}

  io::Task<Outcome<>> list(const schema::FleetReadingsRequest& request, const endpoint::Call& call,
                           schema::FleetReadingsReply& reply) {
    STEPPE_CO_TRY(const Duration edge_age, edge_age_of(request));
    Round round{.edge_age = edge_age, .end = core_.loop.now() + kAskingTime, .stop = call.deadline().stop};
    each_selected(request, [&](const state::NodeView& node) {
      if (is_due(node, edge_age)) round.waiting.push_back(node.id());
    });
    // The last is asked first. Those that a round does not reach lead the next.
    std::ranges::stable_sort(round.waiting, std::greater(), [this](const NodeId& id) { return kept_[id].asked_at; });

    io::Scope askers(core_.loop);
    for (size_t count = std::min(kNodesAskedAtOnce, round.waiting.size()); count > 0; --count)
      askers.spawn(ask_waiting(round));
    co_await askers.join();

    each_selected(request, [&](const state::NodeView& node) { describe(node, call.identity(), *reply.add_nodes()); });
    const state::Snapshot snapshot = core_.store.snapshot();
    std::erase_if(kept_, [&](const auto& entry) { return !snapshot.node(entry.first); });
    co_return Outcome<>();
  }

  io::Task<Outcome<>> metrics(const schema::FleetReadingsRequest& request, const endpoint::Call& call,
                              schema::AgentReply& reply) {
    schema::FleetReadingsReply fleet;
    STEPPE_CO_TRY_VOID(co_await list(request, call, fleet));

    reply.set_content_type("text/plain; version=0.0.4");
    reply.set_body(co_await io::run_blocking(core_.loop, [&fleet] { return fleet_metrics_text(fleet); }));
    co_return Outcome<>();
  }

 private:
  struct Kept {
    std::optional<MonoTime> asked_at;
    MonoTime answered_at;
    std::optional<schema::NodeReadings> readings;
    std::string error;  // of the last question
  };
  struct Round {
    Duration edge_age;
    MonoTime end;
    std::stop_token stop;
    std::vector<NodeId> waiting = {};
  };

  template <class Visit>
  void each_selected(const schema::FleetReadingsRequest& request, const Visit& visit) const {
    const state::Snapshot snapshot = core_.store.snapshot();
    snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
      const bool in_pool = request.node_pool().empty() || request.node_pool() == node.pool();
      if (in_pool && (!request.gpus() || !state::node_attribute(node, "gpu.count").empty())) visit(node);
      return true;
    });
  }

  bool is_due(const state::NodeView& node, Duration edge_age) {
    if (node.status() != state::NodeStatus::kReady) return false;

    const Kept& kept = kept_[node.id()];
    const Duration age = state::is_edge(node) ? edge_age : kLeastReadingsAge;
    const Duration pause = kept.error.empty() ? age : std::min(age, kReadingsRetry);
    return !kept.asked_at || core_.loop.now() - *kept.asked_at >= pause;
  }

  io::Task<void> ask_waiting(Round& round) {
    while (!round.waiting.empty() && core_.loop.now() < round.end && !round.stop.stop_requested()) {
      const NodeId id = round.waiting.back();
      round.waiting.pop_back();
      if (is_still_due(id, round.edge_age)) co_await ask(id, round.stop);
    }
  }

  // Another caller may have asked meanwhile.
  bool is_still_due(const NodeId& id, Duration edge_age) {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto node = snapshot.node(id);
    return node && is_due(*node, edge_age);
  }

  io::Task<void> ask(NodeId id, std::stop_token stop) {
    const std::optional<MonoTime> asked_before = std::exchange(kept_[id].asked_at, core_.loop.now());
    schema::ClientStatsRequest request;
    request.set_node_id(id.text());
    endpoint::CallContext context{.home = &core_.loop,
                                  .peer = {.role = endpoint::CertificateRole::kServer},
                                  .deadline = io::Deadline::in(core_.loop, kAnswerTime, stop)};
    const auto reply = co_await nodes_.call<endpoint::Method::kClientStatsReadings>(request, std::move(context));

    Kept& kept = kept_[id];
    if (reply.ok()) kept = {kept.asked_at, core_.loop.now(), std::move(**reply), ""};
    else if (stop.stop_requested()) kept.asked_at = asked_before;
    else kept.error = why_unanswered(reply.error());
  }

  void describe(const state::NodeView& node, const endpoint::Identity& who, schema::FleetNodeReadings& out) {
    out.set_id(node.id().text());
    out.set_name(std::string(node.name()));
    out.set_datacenter(std::string(node.datacenter()));
    out.set_node_class(std::string(node.node_class()));
    out.set_node_pool(std::string(node.pool()));

    const Kept& kept = kept_[node.id()];
    if (node.status() != state::NodeStatus::kReady) out.set_error("it is " + std::string(state::text(node.status())));
    else if (!kept.error.empty()) out.set_error(kept.error);
    else if (!kept.readings) out.set_error("it has not answered yet");
    out.set_up(out.error().empty());
    if (!kept.readings) return;

    out.set_age(Duration(std::chrono::floor<std::chrono::seconds>(core_.loop.now() - kept.answered_at)).count());
    *out.mutable_readings() = *kept.readings;
    auto& tasks = *out.mutable_readings()->mutable_tasks();
    const auto is_hidden = [&](const schema::TaskReading& task) {
      return !who.allows(endpoint::Capability::kReadJob, task.space());
    };
    tasks.erase(std::remove_if(tasks.begin(), tasks.end(), is_hidden), tasks.end());
  }

  Core& core_;
  endpoint::Caller& nodes_;
  std::map<NodeId, Kept> kept_;
};

}  // namespace

void serve_fleet_readings(Core& core, endpoint::Caller& nodes, endpoint::Dispatcher& dispatcher) {
  const auto fleet = std::make_shared<FleetReadings>(core, nodes);
  dispatcher.add<endpoint::Method::kNodeFleetReadings>(core.loop, std::bind_front(&FleetReadings::list, fleet));
  dispatcher.add<endpoint::Method::kNodeFleetMetrics>(core.loop, std::bind_front(&FleetReadings::metrics, fleet));
}

}  // namespace steppe::server
