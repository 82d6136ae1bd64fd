#include "agent/client/hooks/task_files.h"

#include <linux/magic.h>
#include <sys/vfs.h>

namespace steppe::client {
namespace {

Result<bool> replace_file(const AllocDir& directory, const TaskFile& file, const std::string& content,
                          FileAccess access) {
  STEPPE_TRY(const kernel::Beneath tree, directory.root().sub(file.directory));
  const Result<std::string> before = tree.read(file.path, Bytes{content.size() + 1});
  const bool same = before.ok() && *before == content;

  const Result<kernel::FileInfo> info = tree.stat(file.path);
  if (same && info.ok() && info->mode == access.mode && access.owner.owns(*info)) return false;

  if (const size_t slash = file.path.rfind('/'); slash != std::string::npos && slash > 0)
    STEPPE_TRY_VOID(tree.make_directories(file.path.substr(0, slash), 0755));
  STEPPE_TRY_VOID(write_owned(tree, file.path, as_bytes(content), access.mode, access.owner));
  return !same;
}

}  // namespace

io::Task<Result<bool>> TaskFiles::write(TaskFile file, Secret content, FileAccess access) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await writing_.take());
  co_return co_await io::run_blocking(loop_, [&] { return replace_file(*directory_, file, content.reveal(), access); });
}

io::Task<Result<>> TaskFiles::store(TaskFile file, Secret content) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await writing_.take());
  co_return co_await io::run_blocking(loop_, [&]() -> Result<> {
    STEPPE_TRY(const kernel::Beneath tree, directory_->root().sub(file.directory));
    const Result<std::string> before = tree.read(file.path, Bytes{content.reveal().size() + 1});
    if (before.ok() && *before == content.reveal()) return {};

    return tree.write(file.path, as_bytes(content.reveal()), 0600, kernel::Beneath::Sync::kYes);
  });
}

io::Task<Result<std::string>> TaskFiles::read(TaskFile file, Bytes limit) const {
  return io::run_blocking(loop_, [this, file = std::move(file), limit]() -> Result<std::string> {
    STEPPE_TRY(const kernel::Beneath tree, directory_->root().sub(file.directory));
    return tree.read(file.path, limit);
  });
}

io::Task<Result<WallTime>> TaskFiles::modified(TaskFile file) const {
  return io::run_blocking(loop_, [this, file = std::move(file)]() -> Result<WallTime> {
    STEPPE_TRY(const kernel::FileInfo info, directory_->root().stat(file.directory + "/" + file.path));
    return WallTime{info.modified_ns};
  });
}

io::Task<uint64_t> TaskFiles::room_in_memory(TaskFile directory) const {
  return io::run_blocking(loop_, [this, directory = std::move(directory)]() -> uint64_t {
    const Result<kernel::Fd> opened = directory_->root().open_directory(directory.directory + "/" + directory.path);
    struct statfs space{};
    if (!opened.ok() || ::fstatfs(opened->get(), &space) != 0 || space.f_type != TMPFS_MAGIC) return 0;
    return space.f_bavail * static_cast<uint64_t>(space.f_bsize);
  });
}

}  // namespace steppe::client
