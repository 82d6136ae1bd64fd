#include "agent/os/images/store_files.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <format>

#include "agent/os/images/store.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/sha256.h"

namespace steppe::images {

using endpoint::Failure;
using endpoint::Outcome;
using kernel::Beneath;

Result<Beneath> open_directory(const std::string& path) {
  const size_t slash = path.rfind('/', path.rfind('/') - 1);
  STEPPE_TRY(const Beneath parent, Beneath::at(path.substr(0, slash)));
  if (Result<Beneath> there = Beneath::at(path); there.ok()) return there;

  STEPPE_TRY_VOID(parent.make_directories(path.substr(slash + 1), 0700));
  STEPPE_TRY(const Beneath middle, Beneath::at(path.substr(0, path.rfind('/'))));
  STEPPE_TRY_VOID(sync_directory(middle));
  STEPPE_TRY_VOID(sync_directory(parent));
  return Beneath::at(path);
}

Result<uint64_t> size_of(const Beneath& directory, const std::string& name) {
  Result<kernel::FileInfo> info = directory.stat(name);
  if (!info.ok() && info.error().code() == Code::kNotFound) return uint64_t{0};
  if (!info.ok()) return std::move(info).error();
  return info->size.count;
}

Result<std::string> digest_of(const Beneath& directory, const std::string& name) {
  STEPPE_TRY(const kernel::Fd file, directory.open_file(name));
  upgrade::Sha256 hash;
  std::string piece(256 << 10, '\0');
  for (uint64_t at = 0;;) {
    STEPPE_TRY(const size_t got, kernel::read_at(file, at, std::as_writable_bytes(std::span(piece))));
    if (got == 0) break;
    hash.add(as_bytes(std::string_view(piece).substr(0, got)));
    at += got;
  }
  STEPPE_TRY(const upgrade::Digest digest, hash.finish());
  return hex(digest);
}

Result<> sync_directory(const Beneath& directory) {
  STEPPE_TRY(const kernel::Fd opened, directory.open(".", O_RDONLY | O_DIRECTORY));
  if (fsync(opened.get()) != 0) return Error::from_errno(errno, "fsync " + directory.name());
  return {};
}

Result<std::string> read_piece(const kernel::Fd& file, uint64_t offset, size_t most) {
  std::string piece(most, '\0');
  constexpr uint64_t kPastAnyEnd = uint64_t{1} << 60;  // pread() refuses what is negative as an off_t
  STEPPE_TRY(const size_t got,
             kernel::read_at(file, std::min(offset, kPastAnyEnd), std::as_writable_bytes(std::span(piece))));
  piece.resize(got);
  return piece;
}

Result<std::string> read_piece(const std::string& path, uint64_t offset, size_t most) {
  STEPPE_TRY(const kernel::Fd file, kernel::open_host(path, O_RDONLY));
  return read_piece(file, offset, most);
}

Result<kernel::FileSystemUsage> usage_of(const std::string& directory) {
  STEPPE_TRY(const kernel::Fd opened, kernel::open_host(directory, O_PATH | O_DIRECTORY));
  return kernel::file_system_usage(opened);
}

Outcome<> check_room(const std::string& directory, uint64_t size) {
  STEPPE_TRY(const kernel::FileSystemUsage usage, usage_of(directory));
  if (usage.available >= size + Store::kLeftFree) return {};
  return Failure(
      507, Code::kExhausted,
      std::format(
          "no room for the image: {} bytes and {} to spare are needed where the agent keeps its data, {} are free",
          size, Store::kLeftFree, usage.available));
}

}  // namespace steppe::images
