#include "agent/server/nodes/update_batcher.h"

#include <google/protobuf/arena.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "agent/model/alloc_status.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/reschedule.h"
#include "agent/model/update_kind.h"
#include "agent/model/updates/protocol.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/task_download.h"
#include "agent/server/nodes/network_followers.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/job_key.h"

namespace steppe::server {

using endpoint::Outcome;
using state::ClientStatus;
using telemetry::Metric;

namespace {

// A batch is closed early when it holds this much: it must fit one log entry, with its evaluations.
constexpr size_t kMaxBatchBytes = size_t{2} << 20;
// Enough for all that one alloc reports while it starts.
constexpr int kSavedPeriods = 8;

// What of an alloc a client may say.
void copy_reported(const schema::Allocation& from, int64_t now, schema::Allocation& alloc) {
  alloc.set_id(from.id());
  alloc.set_node_id(from.node_id());
  alloc.set_client_status(from.client_status());
  alloc.set_client_description(from.client_description());
  *alloc.mutable_task_states() = from.task_states();
  if (from.has_deployment_status()) *alloc.mutable_deployment_status() = from.deployment_status();
  if (from.has_network_status()) *alloc.mutable_network_status() = from.network_status();
  if (from.has_update_report()) *alloc.mutable_update_report() = from.update_report();
  alloc.set_modify_time(now);
}

// The progress of a download is replaced by the next.
const schema::TaskEvent* last_lasting_event(const schema::TaskState& task) {
  for (auto event = task.events().rbegin(); event != task.events().rend(); ++event) {
    if (!schema::TaskDownload::read_from(event->details())) return &*event;
  }
  return nullptr;
}

// A report that a connection has held up may arrive after its successor, which took another. Clocks jump, so it is known
// by its content: it takes the alloc back, and that cannot be revived, or has events after the report's last.
bool is_overtaken(const state::AllocView& known, const schema::Allocation& report) {
  const ClientStatus now = known.client_status();
  const bool ended = now == ClientStatus::kComplete || now == ClientStatus::kFailed;
  const bool pending = report.client_status() == "pending";
  if (ended ? !pending && report.client_status() != "running" : !pending || now != ClientStatus::kRunning) return false;
  if (ended && known.desired_status() != state::DesiredStatus::kRun) return true;
  const schema::Allocation stored = known.decode(state::WithJob::kNo);
  return std::ranges::any_of(report.task_states(), [&](const auto& task) {
    const auto newer = stored.task_states().find(task.first);
    if (newer == stored.task_states().end()) return false;
    const schema::TaskEvent* last = last_lasting_event(task.second);
    const schema::TaskEvent* newer_last = last_lasting_event(newer->second);
    if (last == nullptr || newer_last == nullptr) return false;

    const auto is_its_last = [last](const schema::TaskEvent& event) {
      return event.time() == last->time() && event.type() == last->type();
    };
    return !is_its_last(*newer_last) && std::ranges::any_of(newer->second.events(), is_its_last);
  });
}

bool was_stopped_before(const state::AllocView& view) {
  return view.job().type() != state::JobType::kBatch && !view.decode(state::WithJob::kNo).desired_description().empty();
}

// Whether the node says for the first time that an update can go on, or that others may go ahead of it.
bool advances_update(const state::AllocView& known, const schema::Allocation& update) {
  const auto now = model::update_report(update);
  if (!now || known.terminal() || (now->stage() != schema::UpdateReport::READY && now->stage() != schema::UpdateReport::LOCKED)) return false;

  const auto before = model::update_report(known.decode(state::WithJob::kNo));
  return !before || before->version() != now->version() || before->stage() != now->stage() || before->turn() < now->turn();
}

// Whether the policy lets the failed alloc be replaced, now or later.
bool reschedulable(const state::AllocView& view, const schema::Allocation& update, const schema::Job& job, WallTime now) {
  if (job.type() == "system") return !view.terminal();
  schema::Allocation alloc = view.decode(state::WithJob::kNo);
  if (!alloc.followup_eval_id().empty()) return false;
  alloc.set_client_status(update.client_status());
  *alloc.mutable_task_states() = update.task_states();
  const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
  if (group == nullptr || !group->has_reschedule_policy()) return false;
  const WallTime failed_at = model::last_finished(alloc).value_or(now);
  return model::reschedule_decision(alloc, group->reschedule_policy(), failed_at, now).verdict != model::RescheduleVerdict::kNever;
}

}  // namespace

struct UpdateBatcher::Batch {
  explicit Batch(io::Loop& loop) : closed(loop), applied(loop) {}
  google::protobuf::Arena arena;
  schema::LogAllocClientUpdate& command = *google::protobuf::Arena::CreateMessage<schema::LogAllocClientUpdate>(&arena);
  size_t bytes = 0;
  io::Event closed;   // takes no more: flush at once
  io::Event applied;
  std::optional<Outcome<uint64_t>> outcome;
};

io::Task<Outcome<uint64_t>> UpdateBatcher::add(const schema::AllocUpdateRequest& request) {
  const auto count = static_cast<size_t>(request.alloc_size());
  if (waiting_ + count > core_.settings.max_updates) co_return endpoint::too_many("too many alloc updates wait");
  const size_t bytes = request.ByteSizeLong();
  if (open_ && open_->bytes + bytes > kMaxBatchBytes) {
    open_->closed.set();
    open_.reset();
  }
  if (!open_) {
    open_ = std::make_shared<Batch>(core_.loop);
    scope_.spawn(flush_later(open_));
  }
  const std::shared_ptr<Batch> batch = open_;
  batch->bytes += bytes;
  const int64_t now = core_.loop.wall().unix_ns;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    for (const schema::Allocation& alloc : request.alloc()) {
      const auto id = AllocId::parse(alloc.id());
      const auto known = id.ok() ? snapshot.alloc(*id) : std::nullopt;
      if (!known || known->node_id().text() != request.node_id()) {
        core_.log.debug("update of an alloc that is not the node's", {{"alloc", alloc.id()}, {"node", request.node_id()}});
        continue;
      }
      if (!is_overtaken(*known, alloc)) copy_reported(alloc, now, *batch->command.add_allocs());
    }
  }
  core_.metrics.count(Metric::kClientUpdates, count);
  waiting_ += count;
  while (!batch->outcome) {
    Result<> waited = co_await batch->applied.wait();
    if (!waited.ok()) break;
  }
  waiting_ -= count;
  co_return *batch->outcome;
}

io::Task<void> UpdateBatcher::flush_later(std::shared_ptr<Batch> batch) {
  const MonoTime now = core_.loop.now();
  const Duration period = core_.settings.update_batch;
  const io::Deadline due{std::clamp(next_period_, now + -kSavedPeriods * period, now + period), scope_.token()};
  next_period_ = due.at + period;
  if (due.at > now) static_cast<void>(co_await batch->closed.wait(due));
  if (open_ == batch) open_.reset();
  if (batch->command.allocs().empty()) {
    batch->outcome = core_.commands.applied_index();
  } else {
    add_evals(&batch->command);
    batch->command.set_unix_ns(core_.loop.wall().unix_ns);
    auto done = co_await core_.commands.propose(schema::LOG_ALLOC_CLIENT_UPDATE, batch->command);
    if (done.ok()) {
      batch->outcome = done->index;
    } else {
      batch->outcome = std::move(done).error();
    }
  }
  batch->applied.set();
}

void UpdateBatcher::add_evals(schema::LogAllocClientUpdate* command) {
  const state::Snapshot snapshot = core_.store.snapshot();
  const WallTime now = core_.loop.wall();
  std::map<std::string, schema::Evaluation> evals;
  for (const schema::Allocation& update : command->allocs()) {
    const auto view = snapshot.alloc(*AllocId::parse(update.id()));
    if (!view) continue;
    const auto after = state::parse_client_status(update.client_status());
    if (!after.ok()) continue;
    const bool back = view->client_status() == ClientStatus::kUnknown && *after != ClientStatus::kUnknown;
    const bool failed = *after == ClientStatus::kFailed && view->client_status() != ClientStatus::kFailed;
    // A restore has brought back one that was stopped after the snapshot, or a lost one was kept too late.
    const bool outlived = *after == ClientStatus::kComplete && !view->terminal() && (view->create_index() < snapshot.restored_index() || was_stopped_before(*view));
    // No report will come from one that ends while its node prepares an update.
    const bool gave_up = !view->terminal() && model::client_terminal(update) && state::may_prepare_update(*view);
    const bool advances = gave_up || advances_update(*view, update);
    if (!back && !failed && !outlived && !advances) continue;
    const auto current = snapshot.job(view->ns(), view->job_id());
    if (!current || current->stop()) continue;
    const schema::Job job = current->decode();
    if (!back && outlived && job.type() != "service" && job.type() != "system") continue;
    const bool ends_waits = failed && job.type() == "batch" && model::others_wait_for(job, view->task_group());
    if (!back && !advances && !ends_waits && failed && !reschedulable(*view, update, job, now)) continue;
    const std::string key = state::job_key(view->ns(), view->job_id());
    if (evals.contains(key)) continue;
    schema::Evaluation eval = new_eval(core_, job.namespace_(), job.id(), job.type(), job.priority(), back ? "reconnect" : failed ? "alloc-failure" : advances ? "rolling-update" : "alloc-stop");
    eval.set_job_modify_index(job.job_modify_index());
    evals.emplace(key, std::move(eval));
  }
  for (const schema::Evaluation& eval : evals_of_network_followers(core_, snapshot, *command))
    evals.emplace(state::job_key(eval.namespace_(), eval.job_id()), eval);
  for (auto& [key, eval] : evals) *command->add_evals() = std::move(eval);
}

io::Task<void> UpdateBatcher::stop() {
  scope_.request_stop();
  co_await scope_.join();
}

}  // namespace steppe::server
