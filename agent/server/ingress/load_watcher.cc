#include "agent/server/ingress/load_watcher.h"

#include <algorithm>
#include <format>

#include "agent/ingress/ingress_job.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::ingress {
namespace {

constexpr Duration kFirstLoadPause = std::chrono::milliseconds(400), kLongestLoadPause = std::chrono::minutes(5);
constexpr int64_t kReportsRead = 10;

std::optional<state::AllocView> newest_ingress_alloc(const state::Snapshot& snapshot) {
  std::optional<state::AllocView> newest;
  for (const state::AllocView& alloc : snapshot.allocs_by_job(kNamespace, kJob, state::Incarnation::kCurrent)) {
    if (!alloc.terminal() && (!newest || alloc.create_index() > newest->create_index())) newest = alloc;
  }
  return newest;
}

}  // namespace

void LoadWatcher::forget() {
  note({});
  alloc_index_ = 0;
}

void LoadWatcher::note(const LoadState& seen) {
  if (std::exchange(seen_, seen) != seen) ++version_;
}

void LoadWatcher::look_if_due(const state::Snapshot& snapshot, io::Scope& tasks) {
  if (is_reading_) return;
  const std::optional<state::AllocView> view = newest_ingress_alloc(snapshot);
  if (!view) return forget();

  const bool has_changed = std::exchange(alloc_index_, view->modify_index()) != view->modify_index();
  if (!has_changed && core_.loop.now() < due_) return;
  pause_ = has_changed ? kFirstLoadPause : std::min(pause_ * 3 / 2, kLongestLoadPause);
  due_ = core_.loop.now() + pause_;

  const schema::Allocation alloc = view->decode(state::WithJob::kYes);
  const auto found = alloc.task_states().find(std::string(kTask));
  const schema::TaskState task = found == alloc.task_states().end() ? schema::TaskState() : found->second;
  const bool has_reports = reports_loads(alloc.job());
  LoadState seen = has_reports ? seen_ : read_load_events(task);
  if (has_reports && seen.source == LoadState::Source::kTaskEvents) seen = {};
  seen.write_failure = read_write_failure(task);
  note(seen);
  if (!has_reports) return;

  is_reading_ = true;
  tasks.spawn(
      read_reports({alloc.node_id(), alloc.id(), std::format("^{}", kReportPrefix), kReportsRead}, tasks.token()));
}

io::Task<void> LoadWatcher::read_reports(LogQuestion question, std::stop_token stop) {
  const std::vector<std::string> lines =
      co_await search_ingress_log(core_.loop, nodes_, std::move(question), std::move(stop));
  is_reading_ = false;
  if (lines.empty()) co_return;

  LoadState seen = read_load_reports(lines);
  seen.write_failure = seen_.write_failure;
  note(seen);
}

}  // namespace steppe::ingress
