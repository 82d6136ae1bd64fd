#include "agent/volumes/archive/digest_cache.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "agent/volumes/archive/mirror.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/tree/file_content.h"

namespace steppe::volumes {
namespace {

constexpr uint32_t kMinDigestUses = 512;
constexpr std::array<uint32_t, 5> kKeepChangeTimes{EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC,
                                                   F2FS_SUPER_MAGIC, TMPFS_MAGIC};

int64_t nanoseconds_of(const timespec& stamp) { return stamp.tv_sec * std::nano::den + stamp.tv_nsec; }

}  // namespace

void DigestCache::begin_pass() {
  read_bytes_ = 0;
  const std::optional<uint64_t> former_device = std::exchange(device_, std::nullopt);
  const Result<kernel::Fd> file = kernel::open_host(path_, O_WRONLY | O_CREAT | (end_ == 0 ? O_TRUNC : 0), 0600);

  struct statfs disk{};
  struct stat touched{};
  if (!file.ok() || ::fstatfs(file->get(), &disk) != 0) return;
  if (!std::ranges::contains(kKeepChangeTimes, static_cast<uint32_t>(disk.f_type))) return;
  if (::futimens(file->get(), nullptr) != 0 || ::fstat(file->get(), &touched) != 0) return;

  // A clock that was set back could give a change time twice.
  device_ = touched.st_dev;
  if (device_ != former_device || nanoseconds_of(touched.st_ctim) < began_ns_) {
    for (auto& [range, entry] : entries_) entry.uses_left = 0;
    small_files_.clear();
  }
  began_ns_ = nanoseconds_of(touched.st_ctim);
  ++pass_starts_;
}

void DigestCache::SmallFile::set_digest(std::string_view text) {
  digest.reset();
  if (text.size() == kBlockDigestSize) std::ranges::copy(text, digest.emplace().begin());
}

// Entries run out in different passes, so that each pass reads a small part.
uint32_t DigestCache::next_uses() { return kMinDigestUses + static_cast<uint32_t>(stores_++ % kMinDigestUses); }

DigestCache::SmallFile* DigestCache::small_file(const ListedFile& file) {
  if (!S_ISREG(file.type) || file.hard_link || file.content_size > kMirrorBlock) return nullptr;
  if (device_ != file.info.device || file.changed_ns >= began_ns_) return nullptr;

  SmallEntry& entry = small_files_[file.info.inode];
  if (std::exchange(entry.last_start, pass_starts_) != pass_starts_ && entry.uses_left > 0) --entry.uses_left;
  if (entry.uses_left == 0 || entry.changed_ns != file.changed_ns || entry.size != file.content_size)
    entry = {.file = {},
             .changed_ns = file.changed_ns,
             .size = file.content_size,
             .last_start = pass_starts_,
             .uses_left = next_uses()};
  entry.last_pass = passes_;
  return &entry.file;
}

std::optional<std::string> DigestCache::load(const Entry& entry) const {
  const Result<kernel::Fd> file = kernel::open_host(path_, O_RDONLY);
  if (!file.ok()) return std::nullopt;

  std::string digests = kernel::read_range(*file, entry.position, entry.size).value_or("");
  if (std::hash<std::string>()(digests) != entry.checksum) return std::nullopt;
  return digests;
}

// The digests of one range always have the same size, so an entry keeps its position.
void DigestCache::store(const std::string& digests, Entry& entry) {
  if (entry.size == 0) {
    entry.size = static_cast<uint32_t>(digests.size());
    std::vector<uint64_t>& unused = free_positions_[entry.size];
    if (unused.empty()) unused.push_back(std::exchange(end_, end_ + entry.size));
    entry.position = unused.back();
    unused.pop_back();
  }

  entry.uses_left = next_uses();
  entry.checksum = std::hash<std::string>()(digests);

  const Result<kernel::Fd> file = kernel::open_host(path_, O_WRONLY);
  if (!file.ok() || ::pwrite(file->get(), digests.data(), digests.size(), static_cast<off_t>(entry.position)) < 0)
    entry.uses_left = 0;
}

Result<std::string> DigestCache::digests(const kernel::Fd& file, uint64_t offset, uint64_t length) {
  struct stat status{};
  if (::fstat(file.get(), &status) != 0) return Error::from_errno(errno, "stat a file of the copy");
  const int64_t changed_ns = nanoseconds_of(status.st_ctim);
  const bool is_small = static_cast<uint64_t>(status.st_size) <= kMirrorBlock;
  if (length == 0 || is_small || device_ != status.st_dev || changed_ns >= began_ns_) {
    read_bytes_ += length;
    return block_digests(file, offset, length);
  }

  Entry& entry = entries_[{status.st_ino, offset, length}];
  entry.last_pass = passes_;
  if (entry.uses_left > 0 && entry.changed_ns == changed_ns && entry.file_size == status.st_size) {
    --entry.uses_left;
    if (std::optional<std::string> known = load(entry)) return *std::move(known);
  }

  read_bytes_ += length;
  STEPPE_TRY(std::string fresh, block_digests(file, offset, length));
  entry.changed_ns = changed_ns;
  entry.file_size = status.st_size;
  store(fresh, entry);
  return fresh;
}

void DigestCache::end_pass() {
  const auto is_unused = [this](const auto& one) { return one.second.last_pass + 1 < passes_; };
  for (const auto& one : entries_) {
    if (is_unused(one)) free_positions_[one.second.size].push_back(one.second.position);
  }
  std::erase_if(entries_, is_unused);

  std::erase_if(small_files_, is_unused);
  for (auto& [inode, entry] : small_files_)
    entry.file.is_synced = entry.file.is_synced || entry.last_start == pass_starts_;
  ++passes_;
}

}  // namespace steppe::volumes
