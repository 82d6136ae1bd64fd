#include "agent/volumes/moment/shared_extents.h"

#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <vector>

namespace steppe::volumes {
namespace {

constexpr uint32_t kExtentsPerCall = 1024;

struct FileExtent {
  uint64_t begin = 0, end = 0;
  uint64_t shift = 0;  // from the offset in the file to that on the disk
};

// A dirty page of a shared block gets its new place only when it is written out, hence FIEMAP_FLAG_SYNC.
Result<std::vector<FileExtent>> list_written_extents(const kernel::Fd& file, const std::string& name) {
  std::vector<uint64_t> buffer((sizeof(fiemap) + kExtentsPerCall * sizeof(fiemap_extent)) / sizeof(uint64_t));
  auto* request = reinterpret_cast<fiemap*>(buffer.data());
  request->fm_flags = FIEMAP_FLAG_SYNC;
  request->fm_extent_count = kExtentsPerCall;

  std::vector<FileExtent> extents;
  do {
    request->fm_length = FIEMAP_MAX_OFFSET - request->fm_start;
    if (::ioctl(file.get(), FS_IOC_FIEMAP, request) != 0)
      return Error::from_errno(errno, "list the extents of " + name);

    for (uint32_t i = 0; i < request->fm_mapped_extents; ++i) {
      const fiemap_extent& one = request->fm_extents[i];
      request->fm_start = one.fe_logical + one.fe_length;
      if ((one.fe_flags & ~uint32_t{FIEMAP_EXTENT_SHARED | FIEMAP_EXTENT_LAST}) == 0)
        extents.push_back({one.fe_logical, request->fm_start, one.fe_physical - one.fe_logical});
    }
    request->fm_flags = 0;
  } while (request->fm_mapped_extents == kExtentsPerCall);
  return extents;
}

// The last range has the length 0, which means up to the end of the source.
std::vector<file_clone_range> unshared_ranges(const kernel::Fd& source, const std::vector<FileExtent>& wanted,
                                              const std::vector<FileExtent>& present) {
  std::vector<file_clone_range> ranges;
  uint64_t offset = 0;
  for (auto one = wanted.begin(), other = present.begin(); one != wanted.end() && other != present.end();) {
    const uint64_t begin = std::max(one->begin, other->begin), end = std::min(one->end, other->end);
    if (begin < end && one->shift == other->shift) {
      if (begin > offset) ranges.push_back({source.get(), offset, begin - offset, offset});
      offset = end;
    }
    if (one->end == end) ++one;
    else ++other;
  }

  ranges.push_back({source.get(), offset, 0, offset});
  return ranges;
}

}  // namespace

Result<std::optional<size_t>> relink_changed_extents(const kernel::Fd& source, const kernel::Fd& target,
                                                     const std::string& name, const CloneLimits& limits) {
  struct statfs disk{};
  struct stat from{}, to{};
  if (::fstatfs(source.get(), &disk) != 0 || ::fstat(source.get(), &from) != 0 || ::fstat(target.get(), &to) != 0)
    return Error::from_errno(errno, "examine " + name);
  if (disk.f_type != XFS_SUPER_MAGIC || from.st_dev != to.st_dev) return std::optional<size_t>();

  // A partial block can be cloned only to the end of a file.
  if (::ftruncate(target.get(), std::min(from.st_size, to.st_size) / disk.f_bsize * disk.f_bsize) != 0)
    return Error::from_errno(errno, "set the size of the copy of " + name);
  STEPPE_TRY(const std::vector<FileExtent> present, list_written_extents(target, name));
  STEPPE_TRY(const std::vector<FileExtent> wanted, list_written_extents(source, name));

  const std::vector<file_clone_range> ranges = unshared_ranges(source, wanted, present);
  for (const file_clone_range& range : ranges) {
    STEPPE_TRY_VOID(limits.may_go_on());
    if (::ioctl(target.get(), FICLONERANGE, &range) != 0) return std::optional<size_t>();
  }
  return std::optional(ranges.size());
}

}  // namespace steppe::volumes
