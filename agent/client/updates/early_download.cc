#include "agent/client/updates/early_download.h"

#include <google/protobuf/util/message_differencer.h>

#include <algorithm>

#include "agent/client/lifecycle/download_event.h"
#include "agent/client/task_hooks/artifact_hook.h"
#include "agent/fetch/artifact_plan.h"
#include "agent/model/group_data.h"
#include "agent/model/hub/model_files.h"
#include "agent/model/image_pins.h"
#include "agent/schema/alloc.pb.h"
#include "drivers/api/container_config.h"

namespace steppe::client {
namespace {

OnProgress in_words(const char* subject, std::function<void(std::string)> tell) {
  return [subject, tell = std::move(tell)](DownloadProgress now) {
    tell(event::download_progress(subject, now.arrived, now.total).display());
  };
}

bool same_sources_of_variables(const schema::Task& a, const schema::Task& b) {
  const auto same = [](const auto& x, const auto& y) {
    return google::protobuf::util::MessageDifferencer::Equals(x, y);
  };
  return std::ranges::equal(a.templates(), b.templates(), same) && std::ranges::equal(a.secrets(), b.secrets(), same);
}

bool is_unknown_yet(const TaskInput& task, std::string_view text) {
  return text.contains("${") || text.contains(task.alloc->id().substr(0, 8));
}

bool can_be_fetched_ahead(const TaskInput& task, const ArtifactFetcher::Request& request) {
  const auto unknown = [&](const auto& entry) { return is_unknown_yet(task, entry.second); };
  if (is_unknown_yet(task, request.source) || std::ranges::any_of(request.options, unknown) ||
      std::ranges::any_of(request.headers, unknown))
    return false;

  // A secret stays off the disk, and a local file may be made by a prestart task.
  if (!may_stay_on_disk(request)) return false;

  // A checkout on a sticky disk must see the one that it replaces.
  const Result<ArtifactPlan> plan = ArtifactPlan::make(request);
  return !plan.ok() || !plan->git || !model::has_sticky_disk(*group_of(*task.alloc));
}

io::Task<Result<>> pull_early(const DownloadParts& parts, const TaskInput& task,
                              std::function<void(std::string)> progress, std::stop_token stop) {
  if (parts.images == nullptr || !task.is_container()) co_return Result<>();

  const auto parsed = parts.context.drivers.at(task.task->driver())->parse_container(task.env().config(*task.task));
  if (!parsed.ok()) co_return Result<>();

  const drivers::ContainerConfig& config = **parsed;
  if (!config.load.empty() || !config.archive.empty()) co_return Result<>();
  if (is_unknown_yet(task, config.image + config.username + config.server_address) ||
      is_unknown_yet(task, config.password.reveal()))
    co_return Result<>();

  // No task has a name that begins with a dot, so the record of the running image stays.
  const NodeImages::Request request{.config = config,
                                    .namespace_name = task.alloc->namespace_(),
                                    .alloc_id = task.alloc->id(),
                                    .task = ".next-" + task.name(),
                                    .emit_event = progress,
                                    .pinned_digest = model::pinned_digest(*task.task, config.image),
                                    .on_progress = in_words("Image pull", progress)};
  STEPPE_CO_TRY_VOID(co_await parts.images->pull(request, std::move(stop)));
  co_return Result<>();
}

}  // namespace

std::vector<TaskInput> future_tasks(const ClientContext& context, const AllocRunner& running, schema::Job next) {
  const auto alloc = std::make_shared<schema::Allocation>(running.alloc());
  *alloc->mutable_job() = std::move(next);
  const schema::TaskGroup* group = group_of(*alloc);
  if (group == nullptr || running.tasks().empty()) return {};

  std::vector<TaskInput> tasks;
  for (const schema::Task& task : group->tasks()) {
    const auto driver = context.drivers.find(task.driver());
    if (driver == context.drivers.end()) continue;

    const TaskRunner* namesake = running.task(task.name());
    TaskInput& input = tasks.emplace_back((namesake != nullptr ? *namesake : *running.tasks().front()).input());
    if (namesake == nullptr || !same_sources_of_variables(*input.task, task)) input.hook_env = {};
    input.alloc = alloc;
    input.task = {alloc, &task};
    input.driver = driver->second->capabilities();
  }
  return tasks;
}

// The scheduler's rules judge a task whose driver the node lacks.
std::vector<TaskInput> tasks_before_start(const ClientContext& context,
                                          const std::shared_ptr<const schema::Allocation>& alloc) {
  const schema::TaskGroup* group = group_of(*alloc);
  if (group == nullptr) return {};

  const auto directory =
      std::make_shared<const AllocDir>(AllocDir::unbuilt(context.alloc_root, context.alloc_root_path, alloc->id()));
  std::vector<TaskInput> tasks;
  for (const schema::Task& task : group->tasks()) {
    const auto driver = context.drivers.find(task.driver());
    if (driver == context.drivers.end()) continue;

    tasks.push_back({.alloc = alloc,
                     .task = {alloc, &task},
                     .node = context.node,
                     .directory = directory,
                     .host_env = context.host_env,
                     .region = context.region,
                     .driver = driver->second->capabilities()});
  }
  return tasks;
}

io::Task<Result<>> download_early(DownloadParts parts, TaskInput task, std::string instance,
                                  std::function<void(std::string)> progress, std::stop_token stop) {
  const ClientContext& context = parts.context;
  const ArtifactLimit limit = context.hold_to_disk ? ArtifactLimit::kEphemeralDisk : ArtifactLimit::kNode;

  STEPPE_CO_TRY(const auto downloads, hub::downloads_of(*task.task, hub::endpoint_in(context.host_env.get())));
  for (const hub::Download& download : downloads) {
    ArtifactFetcher::Request request = artifact_request(task, download.artifact, limit);
    if (!can_be_fetched_ahead(task, request)) continue;

    request.instance = instance;
    request.on_progress = in_words("Artifact download", progress);
    STEPPE_CO_TRY_VOID(co_await parts.artifacts.fetch_ahead(std::move(request), {.stop = stop}));
  }

  co_return co_await pull_early(parts, task, std::move(progress), std::move(stop));
}

}  // namespace steppe::client
