#include "agent/client/task_hooks/artifact_hook.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/client/context/task_group.h"
#include "agent/client/lifecycle/download_event.h"
#include "agent/client/task_hooks/task_views.h"
#include "agent/fetch/artifact_plan.h"
#include "agent/fetch/cache/artifact_view.h"
#include "agent/lib/sigv4/signer.h"
#include "agent/model/groups/bound_uploads.h"
#include "agent/model/hub/model_files.h"
#include "agent/schema/job.pb.h"
#include "agent/volumes/seeds/access_list.h"
#include "init/sys/bulk/priority.h"
#include "init/sys/bulk/tree_sync.h"

namespace steppe::client {
namespace {

bool is_needed(const TaskInput& input, const TaskFile& target) {
  const bool secret = target.directory == input.name() && (target.path + "/").starts_with("secrets/");
  return !input.prepared_once || (secret && input.secrets_lost);
}

// Returns the destinations of the task's bound uploads that come with their owners and modes.
std::vector<std::string> uploads_with_access(const schema::Task& task) {
  std::vector<std::string> uploads;
  for (const schema::TaskArtifact& artifact : task.artifacts()) {
    const std::string list = model::access_list_of(artifact.relative_dest());
    if (!list.empty() && std::ranges::contains(task.artifacts(), list, &schema::TaskArtifact::relative_dest))
      uploads.push_back(artifact.relative_dest());
  }
  return uploads;
}

// The process that unpacks has no privileges, so it could not replace what an earlier attempt has given away.
Result<> remove_upload(const kernel::Beneath& task_dir, const std::string& upload) {
  return task_dir.remove_tree(upload);
}

Result<> give_access(const kernel::Beneath& task_dir, const std::string& upload) {
  STEPPE_TRY(const std::string text, task_dir.read(model::access_list_of(upload), seeds::kMaxSeedText));
  return seeds::apply_access(text, task_dir, upload);
}

// Blocks. A view has only names to sync, but it hides the small artifacts that were copied into its directory.
Result<> sync_destinations(const TaskInput& input) {
  std::set<std::string> directories;
  for (const schema::TaskArtifact& artifact : input.task->artifacts())
    directories.insert(input.locate(artifact.relative_dest()).directory);

  const std::string own = input.directory->path();
  STEPPE_TRY(const kernel::Beneath allocs, kernel::Beneath::at(own.substr(0, own.rfind('/'))));
  const std::string alloc_id = own.substr(own.rfind('/') + 1);
  STEPPE_TRY(const kernel::Beneath without_views, ArtifactView::look_beneath(allocs, alloc_id));
  for (const std::string& directory : directories) {
    STEPPE_TRY(const kernel::Beneath tree, without_views.sub(std::format("{}/{}", alloc_id, directory)));
    STEPPE_TRY_VOID(bulk::sync_tree(tree));
  }
  return {};
}

class ArtifactHook final : public TaskHook {
 public:
  ArtifactHook(const TaskHookContext& context, ArtifactFetcher& fetcher, ArtifactLimit limit)
      : context_(context), fetcher_(fetcher), limit_(limit) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token stop) override {
    TaskViews views(context_.loop, input);
    STEPPE_CO_TRY_VOID(co_await views.begin());
    STEPPE_CO_TRY_VOID(co_await for_bound_uploads(input, &remove_upload));
    STEPPE_CO_TRY(const auto downloads, hub::downloads_of(*input.task, hub::endpoint_in(input.host_env.get())));
    bool announced = false;
    for (const hub::Download& download : downloads) {
      const TaskFile target = input.locate(download.artifact.relative_dest());
      if (!is_needed(input, target)) continue;

      if (!std::exchange(announced, true)) context_.task.emit_event(event::plain(event::kDownloadingArtifacts));
      STEPPE_CO_TRY_VOID(co_await fetch(input, download, target, views, stop));
      if (download.model_bytes != 0) report_progress(download, {download.bytes, download.bytes});
    }

    const Result<> shown = co_await views.show(stop);
    if (!shown.ok()) co_return download_failure(shown.error(), {});
    STEPPE_CO_TRY_VOID(co_await for_bound_uploads(input, &give_access));

    if (input.prepared_once) co_return HookOutput();
    const Result<> synced = co_await bulk::run(context_.loop, [&] { return sync_destinations(input); });
    if (!synced.ok()) co_return download_failure(synced.error(), {});
    co_return HookOutput();
  }

  Survives survives_reboot() const override { return Survives::kFiles; }

  TaskEvent failure_event(const Error& error) const override {
    return event::with_detail(event::kArtifactFailed, "download_error", error.message());
  }

 private:
  // What is not there, not allowed or not what was expected may be a moment later: it is published while the job starts.
  static Error download_failure(const Error& error, Bytes disk) {
    const bool is_over_limit = error.code() == Code::kExhausted && error.sys_errno() != ENOSPC;
    if (!is_over_limit || disk.count == 0) return {Code::kUnavailable, error.message()};
    return {Code::kExhausted,
            std::format("{}; the group's ephemeral_disk is {} MiB", error.message(), disk.count >> 20)};
  }

  io::Task<Result<>> for_bound_uploads(const TaskInput& input,
                                       Result<> (*change)(const kernel::Beneath&, const std::string&)) const {
    if (input.prepared_once) co_return Result<>();

    for (const std::string& upload : uploads_with_access(*input.task)) {
      STEPPE_CO_TRY(const kernel::Beneath task_dir, input.directory->root().sub(input.name()));
      const Result<> changed = co_await io::run_blocking(context_.loop, [&] { return change(task_dir, upload); });
      if (!changed.ok()) co_return changed.error().wrap(upload);
    }
    co_return Result<>();
  }

  // The files of a model count as one download.
  void report_progress(const hub::Download& download, DownloadProgress progress) const {
    if (download.model_bytes != 0) progress = {download.bytes_before + progress.arrived, download.model_bytes};
    context_.task.emit_event(event::download_progress("Artifact download", progress.arrived, progress.total));
  }

  io::Task<Result<>> fetch(const TaskInput& input, const hub::Download& download, const TaskFile& target,
                           TaskViews& views, std::stop_token stop) {
    const schema::TaskArtifact& artifact = download.artifact;
    ArtifactFetcher::Request request = artifact_request(input, artifact, limit_);
    request.on_progress = [&](DownloadProgress progress) { report_progress(download, progress); };
    if (!views.is_open(request.view)) request.view.clear();
    const Bytes disk = request.max_bytes;
    if (const Result<ArtifactPlan> plan = ArtifactPlan::make(request); !plan.ok())
      co_return Error(Code::kInvalid, plan.error().message());

    const Result<kernel::Beneath> directory = input.directory->root().sub(target.directory);
    if (!directory.ok()) co_return download_failure(directory.error(), {});

    // The fetcher ends a download that stalls, and nothing ends one that advances.
    const Result<ArtifactFetcher::Notes> notes =
        co_await fetcher_.fetch(*directory, std::move(request), {.stop = stop});
    if (!notes.ok()) co_return download_failure(notes.error(), disk);

    if (artifact.chown()) STEPPE_CO_TRY_VOID(co_await views.give_to_task_user(target));

    for (const std::string& note : *notes) {
      const std::string text = std::format("artifact {}: {}", artifact.getter_source(), note);
      context_.task.emit_event(event::with_message(event::kHookMessage, text));
    }
    co_return Result<>();
  }

  const TaskHookContext context_;
  ArtifactFetcher& fetcher_;
  const ArtifactLimit limit_;
};

}  // namespace

ArtifactFetcher::Request artifact_request(const TaskInput& input, const schema::TaskArtifact& artifact,
                                          ArtifactLimit limit) {
  const TaskEnv env = input.env();
  ArtifactFetcher::Request request{.source = env.replace(artifact.getter_source()),
                                   .destination = input.locate(artifact.relative_dest()).path,
                                   .mode = artifact.getter_mode().empty() ? "any" : artifact.getter_mode(),
                                   .insecure = artifact.getter_insecure(),
                                   .space = input.alloc->namespace_(),
                                   .instance = instance_key(*input.alloc),
                                   .job_version = input.alloc->job().version(),
                                   .task = input.name(),
                                   .view = view_of_destination(input, artifact)};
  if (limit == ArtifactLimit::kEphemeralDisk) request.max_bytes = Bytes::mib(disk_limit_mb(*input.alloc));

  for (const auto& [key, value] : artifact.getter_options()) request.options[key] = env.replace(value);
  for (const auto& [key, value] : artifact.getter_headers()) request.headers[key] = env.replace(value);
  return request;
}

std::string instance_key(const schema::Allocation& alloc) {
  return sigv4::sha256_hex(std::format("{}/{}/{}", alloc.job().create_index(), alloc.namespace_(), alloc.name()));
}

std::unique_ptr<TaskHook> make_artifact_hook(const TaskHookContext& context, const TaskInput& input,
                                             ArtifactFetcher& fetcher, ArtifactLimit limit) {
  if (input.task->artifacts().empty()) return nullptr;
  return std::make_unique<ArtifactHook>(context, fetcher, limit);
}

}  // namespace steppe::client
