#include "agent/server/restarts/restarter.h"

#include <algorithm>
#include <format>

#include "agent/schema/agent.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/state/tables/tables.h"

namespace steppe::restarts {
namespace {

using endpoint::Method;
using endpoint::Outcome;

constexpr Duration kLookAtTurn = std::chrono::milliseconds(250);
constexpr Duration kAskAgain = std::chrono::seconds(3);
constexpr Duration kNodeAnswersWithin = std::chrono::seconds(40);
// A node reports task states and checks separately: "passing" may still be from before the restart.
constexpr Duration kShortestHealthyTime = std::chrono::seconds(2);

bool job_has_changed(const state::Snapshot& snapshot, const schema::RollingRestart& restart) {
  const auto job = snapshot.job(restart.namespace_(), restart.job_id());
  return !job || job->stop() || job->job_modify_index() != restart.job_modify_index();
}

}  // namespace

void Restarter::add_methods(endpoint::Dispatcher& dispatcher) {
  const server::LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kRollingRestartGet>(&Restarter::get);
  methods.add<Method::kRollingRestartStart>(&Restarter::start);
  methods.add<Method::kRollingRestartCancel>(&Restarter::cancel);
}

Restarter::Done Restarter::get(const schema::JobSpecificRequest& request, const endpoint::Call& call,
                               schema::RollingRestartReply& reply) {
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {state::WatchKey::item(tables::kJobRestarts, restart_key(call.space(), request.job_id()))};
    reply.clear_restart();
    if (auto restart = stored_restart(snapshot, call.space(), request.job_id()))
      *reply.mutable_restart() = *std::move(restart);
    return std::max<uint64_t>(snapshot.item_index(tables::kJobRestarts), 1);
  };
  co_return co_await server::answer(core_, request.query(), call, reply.mutable_meta(), look);
}

Restarter::Done Restarter::start(const schema::RollingRestartRequest& request, const endpoint::Call& call,
                                 schema::GenericReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto job = snapshot.job(call.space(), request.job_id());
  if (!job) co_return endpoint::not_found("job");

  STEPPE_CO_TRY(const schema::RollingRestart restart, plan_restart(snapshot, *job));
  STEPPE_CO_TRY_VOID(co_await store(restart, row_index(restart)));
  reply.mutable_meta()->set_index(row_index(restart));
  co_return Outcome<>();
}

Restarter::Done Restarter::cancel(const schema::RollingRestartRequest& request, const endpoint::Call& call,
                                  schema::GenericReply& reply) {
  auto restart = stored_restart(core_.store.snapshot(), call.space(), request.job_id());
  if (!restart || (restart->status() != kRunning && restart->status() != kFailed))
    co_return endpoint::bad_request("the job has no running or failed restart");

  restart->set_status(kCancelled);
  restart->set_description("a user has cancelled it");
  STEPPE_CO_TRY_VOID(co_await store(*restart, row_index(*restart)));
  reply.mutable_meta()->set_index(row_index(*restart));
  co_return Outcome<>();
}

uint64_t Restarter::row_index(const schema::RollingRestart& restart) {
  return tables::kJobRestarts.row_index(core_.store.snapshot(), restart_key(restart.namespace_(), restart.job_id()));
}

Restarter::Done Restarter::store(schema::RollingRestart restart, uint64_t index) {
  restart.set_modify_time(core_.loop.wall().unix_ns);
  const std::string id = restart_key(restart.namespace_(), restart.job_id());

  server::ItemBatch batch;
  batch.put(tables::kJobRestarts, id, restart);
  STEPPE_CO_TRY_VOID(co_await batch.if_index(index).commit(core_));
  co_return Outcome<>();
}

Restarter::Done Restarter::ask_node(std::string alloc_id, std::stop_token stop) {
  schema::AllocRestartRequest request;
  request.set_alloc_id(std::move(alloc_id));
  endpoint::CallContext context{.home = &core_.loop,
                                .peer = {.role = endpoint::CertificateRole::kServer},
                                .deadline = io::Deadline::in(core_.loop, kNodeAnswersWithin, std::move(stop))};
  STEPPE_CO_TRY_VOID(co_await nodes_.call(Method::kClientAllocRestart, request, std::move(context)));
  co_return Outcome<>();
}

io::Task<Result<>> Restarter::restart_one(const schema::RollingRestart& restart, uint64_t index, std::stop_token stop) {
  using Stage = Progress::Stage;
  MonoTime began = core_.loop.now();
  MonoTime healthy_since = began;
  uint64_t restarts = 0, download_stamp = 0;
  Outcome<> asked = Error(Code::kUnavailable, "its node was not asked");

  while (core_.leader && !stop.stop_requested() && row_index(restart) == index) {
    if (job_has_changed(core_.store.snapshot(), restart))
      co_return Error(Code::kCancelled, "the job was changed or stopped");

    const MonoTime now = core_.loop.now();
    const Progress progress = progress_of(core_.store.snapshot(), restart);
    if (progress.download_stamp != 0 &&
        std::exchange(download_stamp, progress.download_stamp) != progress.download_stamp)
      began = now;
    const bool steady =
        std::exchange(restarts, progress.restarts) == progress.restarts && progress.stage == Stage::kHealthy;
    if (!steady) healthy_since = now;
    if (progress.stage == Stage::kCompleted ||
        now - healthy_since >= std::max(progress.min_healthy_time, kShortestHealthyTime))
      co_return Result<>();

    const bool must_ask = progress.stage == Stage::kNotRestarted && !asked.ok();
    if (progress.stage == Stage::kEnded || (!steady && now - began > progress.healthy_deadline)) {
      const std::string why = must_ask ? asked.error().message() : progress.obstacle;
      co_return Error(Code::kUnavailable,
                      std::format("allocation {} did not become healthy: {}", restart.alloc_id().substr(0, 8),
                                  why.empty() ? "it keeps restarting" : why));
    }

    if (must_ask) asked = co_await ask_node(restart.alloc_id(), stop);
    (void)co_await io::sleep_for(core_.loop, must_ask && !asked.ok() ? kAskAgain : kLookAtTurn, stop);
  }
  co_return Error(Code::kNotHere, "the turn is over");
}

io::Task<void> Restarter::take_turn(schema::RollingRestart restart, uint64_t index, std::stop_token stop) {
  const Result<> done = co_await restart_one(restart, index, stop);
  if (done.ok()) {
    restart.set_done(restart.done() + 1);
    choose_next(core_.store.snapshot(), restart);
  } else {
    restart.set_status(done.error().code() == Code::kCancelled ? kCancelled : kFailed);
    restart.set_description(done.error().message());
  }

  if (done.ok() || done.error().code() != Code::kNotHere) {
    const Outcome<> stored = co_await store(restart, index);
    if (!stored.ok()) {
      core_.log.warn("a step of a rolling restart was not stored",
                     {{"job", restart.job_id()}, {"error", stored.error().message()}});
      (void)co_await io::sleep_for(core_.loop, kAskAgain, stop);
    }
  }

  turns_over_.insert(busy_.extract(restart_key(restart.namespace_(), restart.job_id())));
  core_.duties.wake(server::Duty::kRollingRestarts);
}

Restarter::Done Restarter::begin_turns(server::DutyPass& pass) {
  std::set<std::string> keys = pass.changes.keys(tables::kJobRestarts);
  keys.merge(std::exchange(turns_over_, {}));

  for (const std::string& key : keys) {
    STEPPE_CO_TRY_VOID(co_await pass.yield());
    state::Stored<schema::RollingRestart> restart = tables::kJobRestarts.find_or_new(core_.store.snapshot(), key);
    if (restart.row.status() == kRunning && busy_.insert(key).second)
      pass.tasks.spawn(take_turn(std::move(restart.row), restart.index, pass.stop));
  }
  co_return Outcome<>();
}

io::Task<void> Restarter::run(std::stop_token stop) {
  return core_.duties.run(server::Duty::kRollingRestarts, std::bind_front(&Restarter::begin_turns, this),
                          std::move(stop));
}

}  // namespace steppe::restarts
