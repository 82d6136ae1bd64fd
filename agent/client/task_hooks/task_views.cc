#include "agent/client/task_hooks/task_views.h"

#include <algorithm>
#include <filesystem>

#include "agent/client/context/task_group.h"
#include "agent/client/hooks/file_owner.h"
#include "agent/fetch/cache/artifact_view.h"
#include "agent/model/group_data.h"
#include "agent/schema/alloc.pb.h"
#include "init/sys/bulk/priority.h"

namespace steppe::client {
namespace {

// A task that runs does not see a later mount on the shared directory.
bool is_prepared_alone(const schema::TaskGroup& group, const schema::Task& own) {
  const std::string& hook = own.lifecycle().hook();
  if (!hook.empty() && hook != "prestart") return false;

  return std::ranges::none_of(group.tasks(), [&](const schema::Task& other) {
    const bool is_early_sidecar = other.lifecycle().hook() == "prestart" && other.lifecycle().sidecar();
    return other.name() != own.name() && (other.lifecycle().hook() == hook || is_early_sidecar);
  });
}

// Such a source may be an earlier artifact, which a view shows only at the end.
bool reads_own_files(const TaskInput& input) {
  const TaskEnv env = input.env();
  return std::ranges::any_of(input.task->artifacts(), [&](const schema::TaskArtifact& artifact) {
    return env.replace(artifact.getter_source()).contains(input.directory->path());
  });
}

}  // namespace

std::string view_of_destination(const TaskInput& input, const schema::TaskArtifact& artifact) {
  const schema::TaskGroup* group = group_of(*input.alloc);
  // A sticky disk is moved, copied to other nodes and backed up as plain files.
  if (group == nullptr || model::has_sticky_disk(*group) || reads_own_files(input)) return "";

  const TaskFile target = input.locate(artifact.relative_dest());
  if (target.directory == "alloc" && is_prepared_alone(*group, *input.task))
    return ArtifactView::id_of_shared(input.alloc->id(), input.name());

  const std::string path = std::filesystem::path(target.path + "/").lexically_normal();
  const bool is_local = path.starts_with("local/") && (path != "local/" || artifact.getter_mode() != "file");
  if (target.directory == input.name() && is_local) return ArtifactView::id_of_local(input.alloc->id(), input.name());
  return "";
}

Result<kernel::Beneath> TaskViews::open_allocs() const {
  const std::string own = input_.directory->path();
  return kernel::Beneath::at(own.substr(0, own.rfind('/')));
}

io::Task<Result<>> TaskViews::begin() {
  if (input_.prepared_once) co_return Result<>();

  const std::string local = ArtifactView::id_of_local(input_.alloc->id(), input_.name());
  const std::string shared = ArtifactView::id_of_shared(input_.alloc->id(), input_.name());
  const auto discard = [&]() -> Result<> {
    STEPPE_TRY(const kernel::Beneath allocs, open_allocs());
    STEPPE_TRY_VOID(ArtifactView(allocs, local).discard());
    open_.insert(local);

    // Once the task has run, others may use its view of the shared directory.
    if (input_.started_at.unix_ns == 0) STEPPE_TRY_VOID(ArtifactView(allocs, shared).discard());
    if (std::ranges::none_of(ArtifactView::all_of(allocs, input_.alloc->id()), &ArtifactView::is_shared))
      open_.insert(shared);
    return {};
  };
  co_return co_await io::run_blocking(loop_, discard);
}

Result<> TaskViews::give(const TaskFile& target, const std::string& user) const {
  STEPPE_TRY(const kernel::Beneath directory, input_.directory->root().sub(target.directory));
  return give_to_user(directory, target.path, user).wrap("chown");
}

io::Task<Result<>> TaskViews::give_to_task_user(TaskFile target) {
  const auto work = [&, user = input_.env().replace(input_.task->user())]() -> Result<> {
    STEPPE_TRY(const kernel::Beneath allocs, open_allocs());
    const auto is_pending = [&](const ArtifactView& view) { return is_open(view.id()); };
    if (std::ranges::none_of(ArtifactView::all_of(allocs, input_.alloc->id()), is_pending)) return give(target, user);

    to_give_.push_back(target);
    return {};
  };
  co_return co_await io::run_blocking(loop_, work);
}

io::Task<Result<>> TaskViews::show(std::stop_token stop) {
  const std::string local = ArtifactView::id_of_local(input_.alloc->id(), input_.name());
  const auto work = [&, user = input_.env().replace(input_.task->user())]() -> Result<> {
    STEPPE_TRY(const kernel::Beneath allocs, open_allocs());
    for (const ArtifactView& view : ArtifactView::all_of(allocs, input_.alloc->id())) {
      if (is_open(view.id())) STEPPE_TRY_VOID(view.show(stop));
      else if (view.id() == local || view.is_shared()) STEPPE_TRY_VOID(view.mount().wrap("mount the artifacts"));
    }

    for (const TaskFile& target : to_give_) STEPPE_TRY_VOID(give(target, user));
    return {};
  };
  // It copies where it cannot mount.
  co_return co_await bulk::run(loop_, work);
}

}  // namespace steppe::client
