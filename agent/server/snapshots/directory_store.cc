#include "agent/server/snapshots/directory_store.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <format>

#include "agent/server/snapshots/shared_disk.h"
#include "init/sys/bulk/pacer.h"
#include "init/sys/kernel/file_access.h"
#include "init/upgrade/sha256.h"

namespace steppe::server {
namespace {

using kernel::Beneath;

Result<> check_apart(const std::string& path, const std::string& server_dir) {
  std::error_code failed;
  const std::string target = std::filesystem::weakly_canonical(path, failed) / "";
  const std::string own = std::filesystem::weakly_canonical(server_dir, failed) / "";
  if (!target.starts_with(own) && !own.starts_with(target)) return {};
  return {Code::kInvalid,
          std::format("it overlaps {}, which holds the recovery key: choose another directory", server_dir)};
}

Result<> sync_entry(const Beneath& directory, const std::string& name) {
  STEPPE_TRY(const kernel::Fd file, directory.open(name, O_RDONLY));
  if (::fsync(file.get()) != 0) return Error::from_errno(errno, "sync " + name);
  return {};
}

Result<std::string> digest_on_disk(const Beneath& directory, const std::string& name) {
  STEPPE_TRY(const kernel::Fd file, directory.open_file(name));
  (void)::posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED);  // so that the disk answers, not the cache

  upgrade::Sha256 sum;
  std::vector<std::byte> piece(Bytes::kib(256).count);
  for (uint64_t at = 0;;) {
    STEPPE_TRY(const size_t count, kernel::read_at(file, at, piece));
    if (count == 0) break;
    sum.add(std::span(piece).first(count));
    at += count;
  }

  STEPPE_TRY(const upgrade::Digest digest, sum.finish());
  return hex(digest);
}

// Syncs each directory on the way to the file, since put() may have made them.
Result<> sync_parents(const Beneath& directory, const std::string& name) {
  for (size_t slash = name.find('/'); slash != std::string::npos; slash = name.find('/', slash + 1))
    STEPPE_TRY_VOID(sync_entry(directory, name.substr(0, slash)));
  return sync_entry(directory, ".");
}

Result<std::optional<SnapshotStore::Range>> range_on_disk(const Beneath& directory, const std::string& name,
                                                          uint64_t offset, uint64_t length) {
  const Result<kernel::Fd> file = directory.open_file(name);
  if (!file.ok() && file.error().code() == Code::kNotFound) return std::optional<SnapshotStore::Range>();
  if (!file.ok()) return file.error();

  STEPPE_TRY(const kernel::FileInfo about, kernel::stat_fd(*file, name));
  SnapshotStore::Range range{.file_size = about.size.count};
  range.bytes.resize(std::min(length, range.file_size - std::min(offset, range.file_size)));
  for (ByteSpan rest = std::as_writable_bytes(std::span(range.bytes)); !rest.empty();) {
    STEPPE_TRY(const size_t count, kernel::read_at(*file, offset, rest));
    if (count == 0) return Error(Code::kIo, name + " has shrunk while it was read");
    rest = rest.subspan(count);
    offset += count;
  }
  return std::optional(std::move(range));
}

// What is deleted meanwhile is left out.
Result<> add_files(const Beneath& directory, const std::string& path, int levels,
                   std::vector<SnapshotStore::File>& files) {
  const auto entries = directory.list(path);
  if (!entries.ok()) return entries.error().code() == Code::kNotFound ? Result<>() : entries.error();

  for (const kernel::DirectoryEntry& entry : *entries) {
    const Result<kernel::FileInfo> about = directory.stat(path + "/" + entry.name);
    if (!about.ok() && about.error().code() == Code::kNotFound) continue;
    if (!about.ok()) return about.error();

    if (about->type == kernel::FileType::kFile) files.push_back({entry.name, about->size.count});
    if (about->type == kernel::FileType::kDirectory && levels > 0)
      STEPPE_TRY_VOID(add_files(directory, path + "/" + entry.name, levels - 1, files));
  }
  return {};
}

class DirectoryStore final : public SnapshotStore {
 public:
  DirectoryStore(io::HangGuard& guard, std::string path, std::string server_dir, io::Deadline deadline)
      : guard_(guard), path_(std::move(path)), server_dir_(std::move(server_dir)), deadline_(std::move(deadline)) {}

  io::Task<Result<>> put(File file, http::BodySource content) override {
    const std::string part = file.name + ".part";
    Result<> written = co_await write(part, std::move(content));
    if (!written.ok()) {
      (void)co_await remove(part);
      co_return written;
    }

    co_return co_await in_directory<void>([part, name = file.name](const Beneath& directory) -> Result<> {
      STEPPE_TRY_VOID(sync_entry(directory, part));
      STEPPE_TRY_VOID(directory.move(part, directory, name));
      return sync_parents(directory, name);
    });
  }

  io::Task<Result<std::string>> read_back(std::string name) override {
    return in_directory<std::string>([name](const Beneath& directory) { return digest_on_disk(directory, name); });
  }

  io::Task<Result<std::vector<std::string>>> list(std::string prefix) override {
    using Names = std::vector<std::string>;
    return in_directory<Names>([prefix](const Beneath& directory) -> Result<Names> {
      STEPPE_TRY(const auto entries, directory.list(""));
      Names names;
      for (const kernel::DirectoryEntry& entry : entries) {
        if (entry.type != kernel::FileType::kDirectory && entry.name.starts_with(prefix)) names.push_back(entry.name);
      }
      return names;
    });
  }

  io::Task<Result<>> remove(std::string name) override {
    return in_directory<void>([name](const Beneath& directory) { return directory.remove_tree(name); });
  }

  io::Task<Result<std::optional<Range>>> read(std::string name, uint64_t offset, uint64_t length) override {
    return in_directory<std::optional<Range>>(
        [name, offset, length](const Beneath& directory) { return range_on_disk(directory, name, offset, length); });
  }

  io::Task<Result<std::vector<File>>> files_below(std::string path) override {
    return in_directory<std::vector<File>>([path](const Beneath& directory) -> Result<std::vector<File>> {
      std::vector<File> files;
      STEPPE_TRY_VOID(add_files(directory, path, 1, files));
      return files;
    });
  }

  io::Task<Result<std::vector<std::string>>> directories_in(std::string path) override {
    return in_directory<std::vector<std::string>>([path](const Beneath& directory) -> Result<std::vector<std::string>> {
      std::vector<std::string> names;
      const auto entries = directory.list(path);
      if (!entries.ok() && entries.error().code() == Code::kNotFound) return names;
      if (!entries.ok()) return entries.error();

      for (const kernel::DirectoryEntry& entry : *entries) {
        STEPPE_TRY(const kernel::FileInfo about, directory.stat(path + "/" + entry.name));
        if (about.type == kernel::FileType::kDirectory) names.push_back(entry.name);
      }
      return names;
    });
  }

  io::Task<Result<bool>> is_on_server_disk() override {
    return in_directory<bool>(
        [path = path_, server_dir = server_dir_](const Beneath&) { return share_a_disk(path, server_dir); });
  }

 private:
  template <class T>
  io::Task<Result<T>> in_directory(std::function<Result<T>(const Beneath&)> work) {
    auto whole = [path = path_, server_dir = server_dir_, work = std::move(work)]() -> Result<T> {
      STEPPE_TRY(const Beneath directory, Beneath::at(path));
      STEPPE_TRY_VOID(check_apart(path, server_dir));
      return work(directory);
    };
    return guard_.run(std::move(whole), deadline_);
  }

  io::Task<Result<>> write(std::string name, http::BodySource content) {
    for (int flags = O_CREAT | O_EXCL;; flags = O_APPEND) {
      STEPPE_CO_TRY(std::string piece, co_await content());
      if (piece.empty()) co_return Result<>();

      auto append = [name, flags, piece = std::move(piece)](const Beneath& directory) -> Result<> {
        if (flags != O_APPEND && name.contains('/'))
          STEPPE_TRY_VOID(directory.make_directories(name.substr(0, name.rfind('/')), 0700));
        STEPPE_TRY(kernel::Fd file, directory.open(name, O_WRONLY | flags, flags == O_APPEND ? 0 : 0600));
        STEPPE_TRY_VOID(bulk::write(file, name, as_bytes(piece)));
        return file.close();
      };
      STEPPE_CO_TRY_VOID(co_await in_directory<void>(std::move(append)));
    }
  }

  io::HangGuard& guard_;
  const std::string path_, server_dir_;
  const io::Deadline deadline_;
};

}  // namespace

std::unique_ptr<SnapshotStore> make_directory_store(io::HangGuard& guard, std::string path, std::string server_dir,
                                                    io::Deadline deadline) {
  return std::make_unique<DirectoryStore>(guard, std::move(path), std::move(server_dir), std::move(deadline));
}

}  // namespace steppe::server
