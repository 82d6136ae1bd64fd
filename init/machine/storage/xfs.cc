#include "init/machine/storage/xfs.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <format>

#include "init/sys/kernel/host_file.h"

namespace steppe::storage {
namespace {

// A card that is sold as 16 GB has 15.5 GB or more. On smaller ones, XFS's log and reserves would cost too much room.
constexpr uint64_t kSmallestXfsDisk = 15'000'000'000;

// Each allocation group begins with a superblock. Their size is a power of two, so the second is found without the first.
constexpr uint64_t kSmallestGroup = Bytes::mib(128).count, kLargestGroup = Bytes::gib(512).count;

// struct xfs_growfs_data of fs/xfs/libxfs/xfs_fs.h. 25 is mkfs.xfs's share for inodes below 1 TB.
struct XfsGrowth {
  uint64_t blocks = 0;
  uint32_t inode_percent = 25;
};
constexpr unsigned long kGrowXfs = _IOW('X', 110, XfsGrowth);

Result<std::string> block_at(machine::BlockReader& disk, uint64_t offset) {
  std::string block(disk.block_bytes(), '\0');
  STEPPE_TRY_VOID(disk.read(offset / disk.block_bytes(), std::as_writable_bytes(std::span(block))));
  return block;
}

}  // namespace

Result<bool> chooses_xfs(std::string_view configured, uint64_t disk_bytes, XfsSupport support) {
  if (configured.empty()) return support == XfsSupport::kPresent && disk_bytes >= kSmallestXfsDisk;
  if (configured == kXfs && support == XfsSupport::kLacking)
    return Error(Code::kUnsupported, R"(this image has no XFS: build it with -var drivers=full, or choose "ext4")");
  return configured == kXfs;
}

// -K skips the discard, which takes minutes on some disks.
std::vector<std::string> xfs_format_arguments(const std::string& device, const std::string& label,
                                              const std::string& uuid, Bytes size) {
  const uint64_t group = std::clamp(std::bit_floor(size.count / 4), kSmallestGroup, kLargestGroup);
  return {"-f", "-q",  "-K",  "-m", "crc=1,reflink=1,bigtime=1,uuid=" + uuid, "-d", std::format("agsize={}", group),
          "-L", label, device};
}

Result<bool> has_spare_xfs_superblock(machine::BlockReader& partition) {
  const uint64_t end = std::min(partition.blocks() * partition.block_bytes(), kLargestGroup + 1);
  for (uint64_t offset = kSmallestGroup; offset < end; offset *= 2) {
    STEPPE_TRY(const std::string block, block_at(partition, offset));
    if (block.starts_with("XFSB")) return true;
  }
  return false;
}

// struct xfs_dsb of fs/xfs/libxfs/xfs_format.h begins with sb_magicnum, sb_blocksize and sb_dblocks, all big-endian.
Result<Bytes> xfs_size(machine::BlockReader& disk) {
  STEPPE_TRY(const std::string super, block_at(disk, 0));
  if (!super.starts_with("XFSB")) return Error(Code::kNotFound, "no XFS superblock");

  const uint64_t block = std::byteswap(load_le<uint32_t>(super.data() + 4));
  const uint64_t blocks = std::byteswap(load_le<uint64_t>(super.data() + 8));
  if (block == 0 || blocks > UINT64_MAX / block) return Error(Code::kCorrupt, "XFS: its size is impossible");
  return Bytes{block * blocks};
}

bool is_xfs(const std::string& target) {
  struct statfs mounted{};
  return ::statfs(target.c_str(), &mounted) == 0 && mounted.f_type == XFS_SUPER_MAGIC;
}

Result<> grow_xfs(const std::string& target, Bytes size) {
  STEPPE_TRY(const kernel::Fd directory, kernel::open_host(target, O_RDONLY | O_DIRECTORY));
  struct statfs mounted{};
  if (::fstatfs(directory.get(), &mounted) != 0) return Error::from_errno(errno, "look at " + target);

  XfsGrowth growth{size.count / static_cast<uint64_t>(mounted.f_bsize)};
  if (::ioctl(directory.get(), kGrowXfs, &growth) == 0) return {};
  return Error::from_errno(errno, std::format("grow the file system on {} to {} MiB", target, size.count >> 20));
}

}  // namespace steppe::storage
