#include "agent/client/task_hooks/artifact_hook.h"

#include <algorithm>
#include <format>

#include "agent/client/context/task_group.h"
#include "agent/client/lifecycle/download_event.h"
#include "agent/fetch/artifact_plan.h"
#include "agent/fetch/download_progress.h"
#include "agent/fetch/staged_artifacts.h"
#include "agent/model/groups/bound_uploads.h"
#include "agent/model/hub/model_files.h"
#include "agent/schema/job.pb.h"
#include "agent/volumes/seeds/access_list.h"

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

class ArtifactHook final : public TaskHook {
 public:
  ArtifactHook(const TaskHookContext& context, ArtifactFetcher& fetcher, ArtifactLimit limit)
      : context_(context), fetcher_(fetcher), limit_(limit) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token stop) override {
    STEPPE_CO_TRY_VOID(co_await for_bound_uploads(input, &remove_upload));
    STEPPE_CO_TRY(const auto downloads, hub::downloads_of(*input.task, hub::endpoint_in(input.host_env.get())));
    bool announced = false;
    for (const hub::Download& download : downloads) {
      const TaskFile target = input.locate(download.artifact.relative_dest());
      if (!is_needed(input, target)) continue;

      if (!std::exchange(announced, true)) context_.task.emit_event(event::plain(event::kDownloadingArtifacts));
      STEPPE_CO_TRY_VOID(co_await fetch(input, download, target, stop));
      if (download.model_bytes != 0) report_progress(download, {download.bytes, download.bytes});
    }
    STEPPE_CO_TRY_VOID(co_await for_bound_uploads(input, &give_access));
    co_return HookOutput();
  }

  Survives survives_reboot() const override { return Survives::kFiles; }

  TaskEvent failure_event(const Error& error) const override {
    return event::with_detail(event::kArtifactFailed, "download_error", error.message());
  }

 private:
  // What is not there, not allowed or not what was expected may be a moment later: it is published while the job starts.
  static Error download_failure(const Error& error, Bytes disk) {
    if (error.code() != Code::kExhausted || disk.count == 0) return {Code::kUnavailable, error.message()};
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

  io::Task<bool> take_staged(const TaskInput& input, const ArtifactFetcher::Request& request,
                             const kernel::Beneath& directory) const {
    const std::string own = input.directory->path();
    const auto take_from = [&](const std::string& key) {
      const StagedArtifacts staged(own.substr(0, own.rfind('/')), key, input.alloc->job().version());
      return !key.empty() && staged.take(input.name(), request, directory).ok();
    };
    co_return co_await io::run_blocking(context_.loop, [&] {
      return take_from(input.alloc->previous_allocation()) || take_from(staging_key_of_instance(*input.alloc));
    });
  }

  // The files of a model count as one download.
  void report_progress(const hub::Download& download, DownloadProgress progress) const {
    if (download.model_bytes != 0) progress = {download.bytes_before + progress.arrived, download.model_bytes};
    context_.task.emit_event(event::download_progress("Artifact download", progress.arrived, progress.total));
  }

  io::Task<Result<>> fetch(const TaskInput& input, const hub::Download& download, const TaskFile& target,
                           std::stop_token stop) {
    const schema::TaskArtifact& artifact = download.artifact;
    const TaskEnv env = input.env();
    ArtifactFetcher::Request request = artifact_request(input, artifact, limit_);
    request.on_progress = [this](std::string text) { context_.task.emit_event(driver_message(std::move(text))); };
    const Bytes disk = request.max_bytes;
    if (const Result<ArtifactPlan> plan = ArtifactPlan::make(request); !plan.ok())
      co_return Error(Code::kInvalid, plan.error().message());

    const Result<kernel::Beneath> directory = input.directory->root().sub(target.directory);
    if (!directory.ok()) co_return download_failure(directory.error(), {});

    const io::Deadline deadline = io::Deadline::in(context_.loop, kArtifactTimeLimit, std::move(stop));
    Result<ArtifactFetcher::Notes> notes = ArtifactFetcher::Notes();
    const bool was_staged = co_await take_staged(input, request, *directory);
    if (!was_staged) notes = co_await fetcher_.fetch(*directory, std::move(request), deadline);
    if (!notes.ok()) co_return download_failure(notes.error(), disk);

    if (artifact.chown()) {
      auto give = [&, user = env.replace(input.task->user())] { return give_to_user(*directory, target.path, user); };
      const Result<> given = co_await io::run_blocking(context_.loop, std::move(give));
      if (!given.ok()) co_return given.error().wrap("chown");
    }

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
                                   .instance = staging_key_of_instance(*input.alloc),
                                   .job_version = input.alloc->job().version()};
  if (limit == ArtifactLimit::kEphemeralDisk) request.max_bytes = Bytes::mib(disk_limit_mb(*input.alloc));

  for (const auto& [key, value] : artifact.getter_options()) request.options[key] = env.replace(value);
  for (const auto& [key, value] : artifact.getter_headers()) request.headers[key] = env.replace(value);
  return request;
}

std::string staging_key_of_instance(const schema::Allocation& alloc) {
  return StagedArtifacts::instance_key(alloc.namespace_(), alloc.name(), alloc.job().create_index());
}

std::unique_ptr<TaskHook> make_artifact_hook(const TaskHookContext& context, const TaskInput& input,
                                             ArtifactFetcher& fetcher, ArtifactLimit limit) {
  if (input.task->artifacts().empty()) return nullptr;
  return std::make_unique<ArtifactHook>(context, fetcher, limit);
}

}  // namespace steppe::client
