#include "agent/server/scheduling/worker_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/schema/agent.pb.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/operating.pb.h"
#include "init/base/text.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;

namespace {

constexpr std::string_view kSchedulers[] = {"service", "batch", "system", "sysbatch", "_core"};
constexpr int64_t kMostWorkers = 256;

}  // namespace

WorkerEndpoint::WorkerEndpoint(Core& core) : core_(core), started_(core.loop.wall()) {
  for (size_t i = 0; i < core.settings.workers; ++i) ids_.push_back(Uuid::random(core.rng).text());
}

io::Task<Outcome<>> WorkerEndpoint::workers(const schema::AgentRequest&, const Call&,
                                            schema::SchedulerWorkersReply& reply) {
  reply.set_server_id(core_.settings.name + "." + core_.settings.region);
  // Which worker has which evaluation is nobody's concern: as many are busy as evaluations are out.
  size_t busy = core_.broker.stats().unacked;
  for (const std::string& id : ids_) {
    schema::SchedulerWorker& worker = *reply.add_schedulers();
    worker.set_id(id);
    for (const std::string& kind : core_.enabled_schedulers) worker.add_enabled_schedulers(kind);
    worker.set_started(format_rfc3339(started_));
    // They work where the leader is.
    worker.set_status(core_.leader ? "Started" : "Paused");
    worker.set_workload_status(!core_.leader ? "Paused" : busy > 0 ? "Scheduling" : "WaitingToDequeue");
    busy -= busy > 0 ? 1 : 0;
  }
  co_return Outcome<>();
}

io::Task<Outcome<>> WorkerEndpoint::config(const schema::AgentRequest&, const Call&,
                                           schema::SchedulerWorkersConfigReply& reply) {
  reply.set_server_id(core_.settings.name + "." + core_.settings.region);
  reply.set_num_schedulers(static_cast<int64_t>(ids_.size()));
  for (const std::string& kind : core_.enabled_schedulers) reply.add_enabled_schedulers(kind);
  co_return Outcome<>();
}

io::Task<Outcome<>> WorkerEndpoint::set_config(const schema::SchedulerWorkersConfigRequest& request, const Call& call,
                                               schema::SchedulerWorkersConfigReply& reply) {
  if (request.num_schedulers() < 0 || request.num_schedulers() > kMostWorkers)
    co_return endpoint::bad_request(std::format("Invalid request: num_schedulers must be from 0 to {}", kMostWorkers));
  const auto is_scheduler = [](const std::string& name) { return std::ranges::contains(kSchedulers, name); };
  if (request.enabled_schedulers().empty() || !std::ranges::all_of(request.enabled_schedulers(), is_scheduler))
    co_return endpoint::bad_request(
        "Invalid request: enabled_schedulers must list service, batch, system, sysbatch or _core");
  core_.workers = static_cast<size_t>(request.num_schedulers());
  core_.enabled_schedulers.assign(request.enabled_schedulers().begin(), request.enabled_schedulers().end());
  while (ids_.size() < core_.workers) ids_.push_back(Uuid::random(core_.rng).text());
  ids_.resize(core_.workers);
  core_.log.info("scheduler workers changed",
                 {{"count", core_.workers}, {"schedulers", join(core_.enabled_schedulers, ",")}});
  core_.workers_changed.pulse();
  core_.evals_ready.pulse();
  co_return co_await config({}, call, reply);
}

void WorkerEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  dispatcher.add<Method::kAgentSetSchedulersConfig>(
      core_.loop,
      [this](const auto& request, const Call& call, auto& reply) { return set_config(request, call, reply); });
  dispatcher.add<Method::kAgentSchedulers>(
      core_.loop, [this](const auto& request, const Call& call, auto& reply) { return workers(request, call, reply); });
  dispatcher.add<Method::kAgentSchedulersConfig>(
      core_.loop, [this](const auto& request, const Call& call, auto& reply) { return config(request, call, reply); });
}

}  // namespace steppe::server
