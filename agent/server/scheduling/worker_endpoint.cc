#include "agent/server/scheduling/worker_endpoint.h"

#include "agent/schema/agent.pb.h"
#include "agent/schema/api.pb.h"
#include "init/base/text.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;

namespace {

// Every worker takes evaluations of any kind.
constexpr const char* kWorkOn[] = {"service", "batch", "system", "sysbatch", "_core"};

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
    for (const char* kind : kWorkOn) worker.add_enabled_schedulers(kind);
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
  for (const char* kind : kWorkOn) reply.add_enabled_schedulers(kind);
  co_return Outcome<>();
}

void WorkerEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  dispatcher.add<Method::kAgentSchedulers>(
      core_.loop, [this](const auto& request, const Call& call, auto& reply) { return workers(request, call, reply); });
  dispatcher.add<Method::kAgentSchedulersConfig>(
      core_.loop, [this](const auto& request, const Call& call, auto& reply) { return config(request, call, reply); });
}

}  // namespace steppe::server
