#include "agent/server/backups/directory_store.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <format>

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
      return sync_entry(directory, ".");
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
        STEPPE_TRY(kernel::Fd file, directory.open(name, O_WRONLY | flags, flags == O_APPEND ? 0 : 0600));
        STEPPE_TRY_VOID(kernel::write_all(file, name, as_bytes(piece)));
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
