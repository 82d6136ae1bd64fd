#include "agent/volumes/moment/file_clone.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <format>
#include <memory>

#include "init/sys/kernel/file_access.h"

namespace steppe::volumes {
namespace {

constexpr uint64_t kCompareStep = Bytes::kib(256).count, kCompareBlock = Bytes::kib(16).count;

Result<> check_free_space(int fd, uint64_t wanted, uint64_t keep_free) {
  struct statvfs disk{};
  if (::fstatvfs(fd, &disk) != 0) return Error::from_errno(errno, "measure the disk");
  if (disk.f_bavail * disk.f_frsize >= keep_free + wanted) return {};
  return {Code::kExhausted, std::format("a copy would leave less than {} MiB free on the disk", keep_free >> 20)};
}

// `whence` is SEEK_DATA or SEEK_HOLE. The result is at most `end`.
uint64_t seek_within(const kernel::Fd& file, uint64_t offset, int whence, uint64_t end) {
  const off_t found = ::lseek(file.get(), static_cast<off_t>(offset), whence);
  if (found >= 0) return std::min(static_cast<uint64_t>(found), end);
  return errno == ENXIO || whence == SEEK_HOLE ? end : offset;
}

// What lies beyond the file's end reads as zeros.
Result<> read_padded(const kernel::Fd& file, uint64_t offset, ByteSpan into) {
  while (!into.empty()) {
    STEPPE_TRY(const size_t count, kernel::read_at(file, offset, into));
    if (count == 0) break;
    offset += count;
    into = into.subspan(count);
  }
  std::ranges::fill(into, std::byte{});
  return {};
}

struct BlockCopier {
  const kernel::Fd& source;
  const kernel::Fd& target;
  const std::string& name;
  const CloneLimits& limits;
  const uint64_t former_size;  // of the target, which has only zeros from there on
  const uint64_t step;
  std::unique_ptr<std::byte[]> buffers = std::make_unique_for_overwrite<std::byte[]>(2 * step);
  bool changed = false;

  Result<> write_run(uint64_t offset, ByteView data) {
    changed = true;
    STEPPE_TRY_VOID(check_free_space(target.get(), data.size(), limits.keep_free));
    while (!data.empty()) {
      const ssize_t written = ::pwrite(target.get(), data.data(), data.size(), static_cast<off_t>(offset));
      if (written < 0) return Error::from_errno(errno, "write the copy of " + name);
      if (limits.pace) STEPPE_TRY_VOID(limits.pace(target, name, offset, static_cast<uint64_t>(written)));
      offset += static_cast<uint64_t>(written);
      data = data.subspan(static_cast<size_t>(written));
    }
    return {};
  }

  Result<> copy_step(uint64_t offset, uint64_t size) {
    const ByteSpan wanted(buffers.get(), size), present(buffers.get() + step, size);
    STEPPE_TRY_VOID(read_padded(source, offset, wanted));
    if (offset < former_size) STEPPE_TRY_VOID(read_padded(target, offset, present));
    else std::ranges::fill(present, std::byte{});

    const auto differs = [&](uint64_t at) {
      return at < size && std::memcmp(&wanted[at], &present[at], std::min(kCompareBlock, size - at)) != 0;
    };
    for (uint64_t at = 0; at < size; at += kCompareBlock) {
      const uint64_t first = at;
      while (differs(at)) at += kCompareBlock;
      if (at > first) STEPPE_TRY_VOID(write_run(offset + first, wanted.subspan(first, std::min(at, size) - first)));
    }
    return {};
  }

  Result<> copy_range(uint64_t offset, uint64_t end) {
    for (; offset < end; offset += step) {
      STEPPE_TRY_VOID(limits.may_go_on());
      STEPPE_TRY_VOID(copy_step(offset, std::min(step, end - offset)));
    }
    return {};
  }

  Result<> clear_range(uint64_t offset, uint64_t end) {
    if (seek_within(target, offset, SEEK_DATA, end) == end) return {};

    const int mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
    if (::fallocate(target.get(), mode, static_cast<off_t>(offset), static_cast<off_t>(end - offset)) != 0)
      return copy_range(offset, end);
    changed = true;
    return {};
  }
};

}  // namespace

Result<uint64_t> node_reserve(const kernel::Beneath& tree) {
  STEPPE_TRY(const kernel::Fd top, tree.open_directory("."));
  STEPPE_TRY(const kernel::FileSystemUsage disk, kernel::file_system_usage(top));
  return std::min(disk.total / 20, Bytes::gib(1).count);
}

Result<> check_clone_room(const kernel::Beneath& target, const CloneLimits& limits) {
  return check_free_space(target.fd(), 0, limits.keep_free);
}

Result<bool> reflink_file(const kernel::Fd& source, const kernel::Fd& target, const std::string& name) {
  if (::ioctl(target.get(), FICLONE, source.get()) == 0) return true;
  if (errno == EOPNOTSUPP || errno == EXDEV || errno == EINVAL || errno == ENOTTY) return false;
  if (errno == EAGAIN) return false;  // ZFS does not clone freshly written blocks, unless zfs_bclone_wait_dirty is 1.
  return Error::from_errno(errno, "clone " + name);
}

Result<bool> copy_changed_blocks(const kernel::Fd& source, const kernel::Fd& target, const std::string& name,
                                 const CloneLimits& limits) {
  STEPPE_TRY(const kernel::FileInfo wanted, kernel::stat_fd(source, name));
  STEPPE_TRY(const kernel::FileInfo present, kernel::stat_fd(target, name));
  const uint64_t size = wanted.size.count;

  BlockCopier copier{source, target, name, limits, present.size.count, std::min(kCompareStep, size)};
  copier.changed = size != present.size.count;
  if (copier.changed && ::ftruncate(target.get(), static_cast<off_t>(size)) != 0)
    return Error::from_errno(errno, "set the size of the copy of " + name);

  for (uint64_t offset = 0; offset < size;) {
    const uint64_t data = seek_within(source, offset, SEEK_DATA, size);
    if (data > offset) STEPPE_TRY_VOID(copier.clear_range(offset, data));

    // A writer may have made a hole there since.
    const uint64_t end = std::min(size, std::max(seek_within(source, data, SEEK_HOLE, size), data + 1));
    STEPPE_TRY_VOID(copier.copy_range(data, end));
    offset = end;
  }
  return copier.changed;
}

}  // namespace steppe::volumes
