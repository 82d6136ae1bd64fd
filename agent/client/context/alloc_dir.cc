#include "agent/client/context/alloc_dir.h"

#include <fcntl.h>
#include <format>
#include <unistd.h>

#include "agent/fetch/cache/artifact_view.h"
#include "init/base/ids.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/tree_edit.h"

namespace steppe::client {
namespace {

constexpr uint64_t kUsageEntryLimit = 2'000'000;
constexpr Bytes kDefaultSecrets = Bytes::mib(1);

}  // namespace

Result<> check_task_name(std::string_view name) {
  auto refuse = [&](std::string_view why) {
    return Error(Code::kInvalid, std::format("task name \"{}\" cannot be a directory of its own: {}", name.substr(0, 128), why));
  };
  if (name.empty()) return refuse("it is empty");
  if (name.size() > 128) return refuse("it is longer than 128 bytes");
  if (name.starts_with('.')) return refuse("it starts with a dot");
  if (name == "alloc") return refuse("the name is taken by the shared directory");
  for (char c : name) {
    if (c == '/') return refuse("it holds a slash");
    if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) return refuse("it holds a control character");
  }
  return {};
}

Result<AllocDir> AllocDir::build(const kernel::Beneath& allocs, std::string allocs_path, std::string alloc_id,
                                 const std::vector<TaskSpec>& tasks) {
  STEPPE_TRY([[maybe_unused]] Uuid id, Uuid::parse(alloc_id));
  for (const TaskSpec& task : tasks) STEPPE_TRY_VOID(check_task_name(task.name));
  const bool there = allocs.stat(alloc_id).ok();
  STEPPE_TRY_VOID(allocs.make_directories(alloc_id, 0700));
  AllocDir out(allocs, alloc_id, allocs_path + "/" + alloc_id);
  out.fresh_ = !there;

  // A task whose view is missing does not start: its artifact hook tries again.
  for (const ArtifactView& view : there ? ArtifactView::all_of(allocs, alloc_id) : std::vector<ArtifactView>()) {
    const Result<> mounted = view.mount();
    if (!mounted.ok()) out.warnings_.push_back("artifacts are not mounted: " + mounted.error().message());
  }

  const kernel::Beneath root = out.root();
  STEPPE_TRY_VOID(root.make_directories("alloc", 0777));
  STEPPE_TRY(const kernel::Beneath shared, root.sub("alloc"));
  for (const char* name : {"data", "logs", "tmp"}) STEPPE_TRY_VOID(shared.make_directories(name, 0777));
  for (const TaskSpec& task : tasks) {
    STEPPE_TRY_VOID(root.make_directories(task.name, 0777));
    STEPPE_TRY(const kernel::Beneath own, root.sub(task.name));
    STEPPE_TRY_VOID(own.make_directories("local", 0777));
    STEPPE_TRY_VOID(own.make_directories("private", 0700));
    STEPPE_TRY_VOID(own.make_directories("tmp", 01777));
    STEPPE_TRY_VOID(own.make_directories("secrets", 0777));
    if (there) {
      // A directory on another device than its parent is mounted already.
      STEPPE_TRY(kernel::FileInfo parent, own.stat(""));
      STEPPE_TRY(kernel::FileInfo secrets, own.stat("secrets"));
      if (secrets.device != parent.device) continue;
    }
    Bytes size = task.secrets.count == 0 ? kDefaultSecrets : task.secrets;
    Result<> mounted = kernel::mount_tmpfs(own, "secrets", size, 0777);
    if (mounted.ok()) continue;
    out.warnings_.push_back("secrets of task " + task.name + " are on disk: " + mounted.error().message());
    STEPPE_TRY_VOID(kernel::change_mode(own, "secrets", 0777));
  }
  return out;
}

Result<AllocDir> AllocDir::open(const kernel::Beneath& allocs, std::string allocs_path, std::string alloc_id) {
  STEPPE_TRY([[maybe_unused]] Uuid id, Uuid::parse(alloc_id));
  STEPPE_TRY(kernel::Fd exists, allocs.open_directory(alloc_id));
  std::string path = allocs_path + "/" + alloc_id;
  return AllocDir(allocs, std::move(alloc_id), std::move(path));
}

kernel::Beneath AllocDir::root() const {
  auto fd = allocs_->open_directory(id_);
  // Links inside are followed, beneath only: tasks make them for themselves ("current -> v2").
  return kernel::Beneath(fd.ok() ? *std::move(fd) : kernel::Fd(), "alloc " + id_, kernel::Beneath::Links::kFollow);
}

Result<> AllocDir::take_over(const kernel::Beneath& allocs, std::string_view from, std::string_view to, const std::vector<TaskSpec>& tasks) {
  STEPPE_TRY([[maybe_unused]] Uuid id, Uuid::parse(from));
  auto before = allocs.sub(from);
  if (!before.ok()) return before.error().code() == Code::kNotFound ? Result<>() : Result<>(std::move(before).error());
  STEPPE_TRY(kernel::Beneath now, allocs.sub(to));

  // It has views if its disk was not sticky yet.
  for (const ArtifactView& view : ArtifactView::all_of(allocs, from)) STEPPE_TRY_VOID(view.dissolve().wrap("ephemeral_disk"));

  std::vector<std::string> kept{"alloc/data"};
  for (const TaskSpec& task : tasks) kept.push_back(task.name + "/local");
  for (const std::string& path : kept) {
    auto there = before->stat(path);
    if (!there.ok() || there->type != kernel::FileType::kDirectory) continue;
    // An earlier agent may have moved it, and a restart makes the old directory again.
    Result<> moved = before->move(path, now, path);
    const bool taken = !moved.ok() && (moved.error().sys_errno() == ENOTEMPTY || moved.error().sys_errno() == EEXIST);
    if (!taken) STEPPE_TRY_VOID(std::move(moved).wrap("ephemeral_disk"));

    // The record of the task's start says that this is done, so it must not reach the disk first.
    STEPPE_TRY(const kernel::Fd parent, now.open(path.substr(0, path.rfind('/')), O_RDONLY | O_DIRECTORY));
    if (::fsync(parent.get()) != 0) return Error::from_errno(errno, "sync the ephemeral_disk");
  }
  return {};
}

Result<> AllocDir::drop_secrets(const kernel::Beneath& allocs, std::string_view alloc_id) {
  STEPPE_TRY([[maybe_unused]] Uuid id, Uuid::parse(alloc_id));
  auto entries = allocs.list(alloc_id);
  if (!entries.ok()) return entries.error().code() == Code::kNotFound ? Result<>() : Result<>(std::move(entries).error());
  for (const kernel::DirectoryEntry& entry : *entries) {
    if (entry.type != kernel::FileType::kDirectory || entry.name == "alloc") continue;
    STEPPE_TRY_VOID(kernel::unmount(allocs, std::format("{}/{}/secrets", alloc_id, entry.name)));
  }
  return {};
}

Result<std::vector<std::string>> AllocDir::remove(const kernel::Beneath& allocs, std::string_view alloc_id) {
  STEPPE_TRY_VOID(drop_secrets(allocs, alloc_id));
  STEPPE_TRY_VOID(ArtifactView::remove_all(allocs, alloc_id));
  // The mount table is read only when something is in the way: with thousands of tasks it is long.
  if (allocs.remove_tree(alloc_id).ok()) return std::vector<std::string>();

  STEPPE_TRY(std::vector<std::string> detached, kernel::detach_mounts(allocs, alloc_id));
  STEPPE_TRY_VOID(allocs.remove_tree(alloc_id));
  return detached;
}

Result<kernel::TreeUsage> AllocDir::usage(std::span<const int> pids) const {
  STEPPE_TRY(const kernel::Beneath written, ArtifactView::look_beneath(*allocs_, id_));
  STEPPE_TRY(kernel::TreeUsage out, kernel::tree_usage(written, id_, kUsageEntryLimit));
  if (out.complete) kernel::add_deleted(pids, id_, kUsageEntryLimit, out);
  return out;
}

}  // namespace steppe::client
