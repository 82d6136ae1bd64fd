#include "init/sys/bulk/tree_sync.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <deque>
#include <filesystem>
#include <format>

#include "init/sys/bulk/pacer.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::bulk {
namespace {

constexpr size_t kMaxFilesInFlight = 32, kMaxEntriesOfDirectory = 10'000'000;
constexpr uint64_t kPieceOfFile = 1 << 20;

class TreeWriter {
 public:
  TreeWriter(const kernel::Beneath& tree, uint64_t device) : tree_(tree), device_(device) {}

  Result<WrittenTree> run() {
    while (!directories_.empty()) {
      const std::string directory = std::move(directories_.back());
      directories_.pop_back();
      STEPPE_TRY_VOID(visit(directory));
    }
    STEPPE_TRY_VOID(await_all_but(0));
    return written_;
  }

  Result<WrittenTree> run_on(const std::vector<std::string>& paths) {
    for (const std::string& path : paths) STEPPE_TRY_VOID(begin_file(path));
    STEPPE_TRY_VOID(await_all_but(0));
    return written_;
  }

 private:
  template <class T>
  bool is_reached(const Result<T>& found) {
    if (!found.ok() && found.error().code() != Code::kNotFound) written_.is_whole = false;
    return found.ok();
  }

  Result<> visit(const std::string& directory) {
    const auto entries = tree_.list(directory, kMaxEntriesOfDirectory);
    if (!is_reached(entries)) return {};

    for (const kernel::DirectoryEntry& entry : *entries) {
      const std::string path = directory.empty() ? entry.name : directory + "/" + entry.name;
      ++written_.steps;
      STEPPE_TRY_VOID(entry.type == kernel::FileType::kFile ? begin_file(path) : visit_other(path));
    }
    return {};
  }

  // Not every file system lists types.
  Result<> visit_other(const std::string& path) {
    const Result<kernel::FileInfo> info = tree_.stat(path);
    if (!is_reached(info) || info->device != device_) return {};

    if (info->type == kernel::FileType::kDirectory) directories_.push_back(path);
    return info->type == kernel::FileType::kFile ? begin_file(path) : Result<>();
  }

  Result<> begin_file(const std::string& path) {
    Result<kernel::Fd> file = tree_.open_file(path);
    if (!is_reached(file)) return {};
    const Result<kernel::FileInfo> info = kernel::stat_fd(*file, path);
    if (!is_reached(info) || info->device != device_) return {};

    for (uint64_t at = 0, size = info->size.count; at < size; at += kPieceOfFile) {
      const off_t data = ::lseek(file->get(), static_cast<off_t>(at), SEEK_DATA);
      if (data < 0) break;
      at = std::min(size, static_cast<uint64_t>(data));
      STEPPE_TRY_VOID(write_out(*file, path, at, std::min(kPieceOfFile, size - at)));
      ++written_.steps;
    }
    in_flight_.push_back(*std::move(file));
    return await_all_but(kMaxFilesInFlight);
  }

  // Only all three flags promise that no page is skipped.
  Result<> await_all_but(size_t count) {
    constexpr unsigned kAllPages = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
    for (; in_flight_.size() > count; in_flight_.pop_front()) {
      if (::sync_file_range(in_flight_.front().get(), 0, 0, kAllPages) == 0) continue;
      if (errno != ENOSYS) return Error::from_errno(errno, "write a file of " + tree_.name());
      written_.is_whole = false;
    }
    return {};
  }

  const kernel::Beneath& tree_;
  const uint64_t device_;
  std::vector<std::string> directories_{""};
  std::deque<kernel::Fd> in_flight_;
  WrittenTree written_;
};

bool has_ordered_journal(const kernel::Fd& top) {
  struct statfs about{};
  const Result<kernel::FileInfo> info = kernel::stat_fd(top, "");
  if (!info.ok() || ::fstatfs(top.get(), &about) != 0) return false;
  if (about.f_type != EXT4_SUPER_MAGIC) return about.f_type == XFS_SUPER_MAGIC;

  std::error_code unknown;
  const std::string link = std::format("/sys/dev/block/{}:{}", major(info->device), minor(info->device));
  const std::string disk = std::filesystem::read_symlink(link, unknown).filename();
  const Result<std::string> task = kernel::read_host_file("/sys/fs/ext4/" + disk + "/journal_task");
  return task.ok() && !task->starts_with("<none>");
}

Result<> sync_file_system(const kernel::Beneath& tree) {
  STEPPE_TRY(const kernel::Fd top, tree.open(".", O_RDONLY | O_DIRECTORY));
  return ::syncfs(top.get()) == 0 ? Result<>() : Error::from_errno(errno, "sync " + tree.name());
}

}  // namespace

Result<WrittenTree> write_out_tree(const kernel::Beneath& tree) {
  STEPPE_TRY(const kernel::Fd top, tree.open_directory("."));
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(top, tree.name()));
  return TreeWriter(tree, info.device).run();
}

// A new inode is the journal's last record, so its sync commits all others, and flushes the disk's cache. With ext4's
// fast commits it is the sync of the directory that makes a whole one.
Result<> sync_names(const kernel::Beneath& tree) {
  STEPPE_TRY(const kernel::Fd top, tree.open(".", O_RDONLY | O_DIRECTORY));
  if (!has_ordered_journal(top)) return sync_file_system(tree);
  const kernel::Fd last(::openat(top.get(), ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600));
  if (!last) return sync_file_system(tree);

  if (::fsync(top.get()) != 0 || ::fsync(last.get()) != 0) return Error::from_errno(errno, "sync " + tree.name());
  return {};
}

Result<> sync_files(const kernel::Beneath& tree, const std::vector<std::string>& paths) {
  STEPPE_TRY(const kernel::Fd top, tree.open_directory("."));
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(top, tree.name()));
  STEPPE_TRY(const WrittenTree written, TreeWriter(tree, info.device).run_on(paths));
  return written.is_whole ? sync_names(tree) : sync_file_system(tree);
}

Result<> sync_tree(const kernel::Beneath& tree) {
  STEPPE_TRY(const WrittenTree written, write_out_tree(tree));
  return written.is_whole ? sync_names(tree) : sync_file_system(tree);
}

}  // namespace steppe::bulk
