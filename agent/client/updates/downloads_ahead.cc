#include "agent/client/updates/downloads_ahead.h"

#include <format>

#include "agent/client/context/task_group.h"
#include "agent/client/task_hooks/artifact_hook.h"

namespace steppe::client {
namespace {

constexpr size_t kMostDownloadsAhead = 1000;

// The node's rules may forbid what a container asks for. Other faults may come from values that are not known yet.
Result<> check_node_allows(const ClientContext& context, const TaskInput& task) {
  if (!task.is_container()) return {};
  const auto parsed = context.drivers.at(task.task->driver())->parse_container(task.env().config(*task.task));
  if (!parsed.ok() && parsed.error().code() == Code::kDenied) return parsed.error();
  return {};
}

}  // namespace

Result<bool> DownloadsAhead::ask(const schema::Allocation& alloc, Duration keep) {
  // Releasing its images would take them from the running tasks.
  if (alloc.node_id() == parts_.context.node->id()) return true;
  if (!downloads_.contains(alloc.id()) && downloads_.size() >= kMostDownloadsAhead)
    return Error(Code::kExhausted, std::format("the node keeps the images of {} other allocations", downloads_.size()));

  std::shared_ptr<Download>& download = downloads_[alloc.id()];
  if (download == nullptr || download->stop.stop_requested() ||
      download->alloc->job().version() != alloc.job().version()) {
    if (download != nullptr) download->stop.request_stop();
    download = std::make_shared<Download>(Download{std::make_shared<const schema::Allocation>(alloc)});
  }
  download->kept_until = std::max(download->kept_until, parts_.context.loop.now() + keep);

  if (download->result && download->result->ok()) return true;
  if (download->result) return std::exchange(download->result, std::nullopt)->error();
  if (!std::exchange(download->is_running, true)) scope_.spawn(run(download));
  return false;
}

io::Task<void> DownloadsAhead::run(std::shared_ptr<Download> download) {
  const std::stop_callback with_client(scope_.token(), [&download] { download->stop.request_stop(); });
  const auto ignore_progress = [](const std::string&) {};

  const std::string key = instance_key(*download->alloc);
  Result<> done;
  for (const TaskInput& task : tasks_before_start(parts_.context, download->alloc)) {
    done = check_node_allows(parts_.context, task);
    if (done.ok()) done = co_await download_early(parts_, task, key, ignore_progress, download->stop.get_token());
    if (done.ok()) continue;
    done = done.error().wrap(
        std::format("task \"{}\" of job {} could not start there", task.name(), task.alloc->job_id()));
    break;
  }

  download->is_running = false;
  download->result = std::move(done);
}

io::Task<void> DownloadsAhead::expire() {
  for (const auto& [id, download] : std::map(downloads_)) {
    if (parts_.context.loop.now() < download->kept_until) continue;

    // The next call finds it ended.
    download->stop.request_stop();
    if (download->is_running) continue;
    downloads_.erase(id);
    if (parts_.images != nullptr) co_await parts_.images->release_images(id);
  }
}

std::set<std::string> DownloadsAhead::instances() const {
  std::set<std::string> keys;
  for (const auto& [id, download] : downloads_) keys.insert(instance_key(*download->alloc));
  return keys;
}

}  // namespace steppe::client
