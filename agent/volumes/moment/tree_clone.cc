#include "agent/volumes/moment/tree_clone.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <string_view>

#include "agent/volumes/archive/attributes.h"
#include "agent/volumes/moment/shared_extents.h"
#include "init/base/assert.h"
#include "init/sys/tree/file_content.h"
#include "init/sys/tree/tree_walk.h"

namespace steppe::volumes {
namespace {

constexpr Bytes kSmallestRelinked = Bytes::mib(1);
constexpr Duration kStampSettles = std::chrono::milliseconds(1100);  // ext4 with small inodes stamps whole seconds

// These update a file's times in page_mkwrite, which runs at the first write to a mapped page after its writeback.
constexpr std::array<uint32_t, 4> kStampMappedWrites{EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC,
                                                     F2FS_SUPER_MAGIC};

}  // namespace

bool stamps_mapped_writes(const kernel::Beneath& tree) {
  struct statfs found{};
  return ::fstatfs(tree.fd(), &found) == 0 &&
         std::ranges::contains(kStampMappedWrites, static_cast<uint32_t>(found.f_type));
}

struct TreeClone::Pass {
  const kernel::Beneath& source;
  const kernel::Beneath& target;
  Writers writers;
  const CloneLimits& limits;
  int64_t settled_before_ns = 0;
  uint64_t device = 0;  // of the source's top; a file system that is mounted below it may be of any type
  Update update = {};

  Result<> set_attributes(FileAttributes& present, const Attributes& wanted) {
    update.changed = update.changed || !same_attributes(present.get(), wanted);
    return present.set(wanted);
  }
};

Result<> TreeClone::adopt_target(const kernel::Beneath& target) {
  STEPPE_TRY(const TreeScan present, scan_tree(target));
  for (const ScannedFile& file : present.files) cloned_[file.path] = {.stamp = {.type = file.stamp.type}};
  return {};
}

void TreeClone::trust_sizes_and_times(const TreeScan& wanted, const TreeScan& present) {
  STEPPE_ASSERT(cloned_.empty());

  auto other = std::next(wanted.files.begin());
  for (const ScannedFile& file : present.files) {
    Cloned& cloned = cloned_[file.path];
    cloned.stamp.type = file.stamp.type;
    if (!S_ISREG(file.stamp.type)) continue;

    while (other != wanted.files.end() && kernel::walked_before(other->path, file.path)) ++other;
    if (other == wanted.files.end() || other->path != file.path || !S_ISREG(other->stamp.type)) continue;
    if (other->stamp.size == file.stamp.size && other->modified_ns == file.modified_ns)
      cloned = {other->stamp, file.first_name, true};
  }
}

Result<> TreeClone::remove(Pass& pass, const std::string& path) {
  STEPPE_ASSERT(path != ".");
  pass.update.changed = true;
  stale_directories_.insert(directory_of(path));
  STEPPE_TRY_VOID(pass.target.remove_tree(path));

  // '0' follows '/'.
  cloned_.erase(cloned_.lower_bound(path + "/"), cloned_.lower_bound(path + "0"));
  cloned_.erase(path);
  return {};
}

std::vector<std::string> TreeClone::vanished_paths(const TreeScan& scan) const {
  std::vector<std::string_view> present;
  present.reserve(scan.files.size());
  for (const ScannedFile& file : scan.files) present.emplace_back(file.path);
  std::ranges::sort(present);

  std::vector<std::string> vanished;
  const auto check = [&](auto entry, auto end) {
    for (; entry != end; ++entry) {
      if (!std::ranges::binary_search(present, std::string_view(entry->first))) vanished.push_back(entry->first);
    }
  };
  if (!scan.scope) {
    check(cloned_.begin(), cloned_.end());
    return vanished;
  }

  for (const std::string& path : scan.scope->files) check(cloned_.lower_bound(path), cloned_.upper_bound(path));
  for (const std::string& path : scan.scope->subtrees) {
    check(cloned_.lower_bound(path), cloned_.upper_bound(path));
    check(cloned_.lower_bound(path + "/"), cloned_.lower_bound(path + "0"));
  }
  return vanished;
}

Result<> TreeClone::make_entry(Pass& pass, const ScannedFile& file) {
  pass.update.changed = true;
  stale_directories_.insert(directory_of(file.path));

  if (!file.first_name.empty()) return make_hard_link(pass.target, file.first_name, file.path);
  if (S_ISDIR(file.stamp.type)) return pass.target.make_directories(file.path, 0700);
  if (S_ISFIFO(file.stamp.type)) return make_fifo(pass.target, file.path);
  if (S_ISLNK(file.stamp.type)) {
    STEPPE_TRY(const std::string link, kernel::link_target(pass.source, file.path));
    return pass.target.symlink(link, file.path);
  }
  STEPPE_TRY_VOID(pass.target.open(file.path, O_WRONLY | O_CREAT | O_EXCL, 0600));
  return {};
}

Result<> TreeClone::clone_file(Pass& pass, const std::string& path) {
  STEPPE_TRY(kernel::Fd source, pass.source.open_file(path));
  STEPPE_TRY(kernel::Fd target, pass.target.open(path, O_RDWR));
  STEPPE_TRY_VOID(clone_content(pass, path, source, target));

  STEPPE_TRY(const FileAttributes wanted, FileAttributes::of(pass.source, path, std::move(source)));
  STEPPE_TRY(FileAttributes present, FileAttributes::of(pass.target, path, std::move(target)));
  return pass.set_attributes(present, wanted.get());
}

Result<> TreeClone::clone_content(Pass& pass, const std::string& path, const kernel::Fd& source,
                                  const kernel::Fd& target) {
  if (pass.writers == Writers::kRunning) {
    const MonoTime began = clock_.now();
    const unsigned whole = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
    if (::sync_file_range(source.get(), 0, 0, whole) != 0) return Error::from_errno(errno, "write out " + path);
    pass.update.flushing += clock_.now() - began;
  }

  STEPPE_TRY(const kernel::FileInfo present, kernel::stat_fd(target, path));
  if (present.size.count != 0 && uses_reflinks()) {
    pass.update.changed = true;
    STEPPE_TRY(const std::optional<size_t> relinked, relink_changed_extents(source, target, path, pass.limits));
    if (relinked) return {};
    if (::ftruncate(target.get(), 0) != 0) return Error::from_errno(errno, "empty the copy of " + path);
  }
  if (uses_reflinks()) {
    STEPPE_TRY(const bool linked, reflink_file(source, target, path));
    if (linked) return {};
  }

  STEPPE_TRY(const bool changed, copy_changed_blocks(source, target, path, pass.limits));
  pass.update.changed = pass.update.changed || changed;
  return {};
}

Result<> TreeClone::clone_attributes(Pass& pass, const std::string& path) {
  STEPPE_TRY(const Attributes wanted, read_attributes(pass.source, path));
  STEPPE_TRY(FileAttributes present, FileAttributes::open(pass.target, path));
  if (wanted.info.type != present.get().info.type) return {Code::kNotFound, path + " was replaced"};
  return pass.set_attributes(present, wanted);
}

Result<> TreeClone::clone_entry(Pass& pass, const ScannedFile& file) {
  const uint32_t type = file.stamp.type;
  if (!reflinks_ && S_ISREG(type)) {
    STEPPE_TRY(const kernel::Fd source, pass.source.open_file(file.path));
    const Result<kernel::Fd> trial = pass.target.open(".", O_TMPFILE | O_RDWR, 0600);
    reflinks_ = trial.ok() && reflink_file(source, *trial, file.path).value_or(false);
  }

  if (const auto known = cloned_.find(file.path); known != cloned_.end()) {
    const Cloned& old = known->second;
    if (old.settled && old.is_of(file)) return {};

    // A file is patched in place, unless that would change it under another name too, or a new reflink is cheaper.
    bool stays = old.stamp.type == type && S_ISDIR(type);
    if (old.stamp.type == type && S_ISREG(type) && file.first_name.empty()) {
      STEPPE_TRY(const kernel::FileInfo present, pass.target.stat(file.path));
      stays = present.links == 1 && (!uses_reflinks() || present.size.count >= kSmallestRelinked.count);
    }
    if (!stays) STEPPE_TRY_VOID(remove(pass, file.path));
  }

  if (!cloned_.contains(file.path)) STEPPE_TRY_VOID(make_entry(pass, file));
  Cloned& cloned = cloned_[file.path];
  cloned = {.stamp = {.type = type}};

  if (S_ISDIR(type)) {
    stale_directories_.insert(file.path);
  } else if (file.first_name.empty()) {
    STEPPE_TRY_VOID(S_ISREG(type) ? clone_file(pass, file.path) : clone_attributes(pass, file.path));
  }

  // A hard link is made anew for as long as its first name is.
  const bool first_is_settled = file.first_name.empty() || cloned_.at(file.first_name).settled;
  cloned = {file.stamp, file.first_name,
            first_is_settled && file.stamp.changed_ns < pass.settled_before_ns && file.stamp.device == pass.device};
  return {};
}

Result<TreeClone::Update> TreeClone::update(const kernel::Beneath& source, const kernel::Beneath& target,
                                            Writers writers, const CloneLimits& limits, const Scanner& scanner) {
  STEPPE_TRY_VOID(check_clone_room(target, limits));
  if (cloned_.empty()) STEPPE_TRY_VOID(adopt_target(target));

  Pass pass{source, target, writers, limits, INT64_MIN};
  if (writers == Writers::kRunning && stamps_mapped_writes(source))
    pass.settled_before_ns = (clock_.wall() + -kStampSettles).unix_ns;
  STEPPE_TRY(const TreeScan scan, scanner(source));
  pass.device = scan.files.front().stamp.device;

  const auto tolerate = [&](const Result<>& done) -> Result<> {
    if (done.ok() || !was_replaced(done.error())) return done;
    return writers == Writers::kRunning ? Result<>() : volume_changed();
  };

  for (const std::string& path : vanished_paths(scan)) {
    if (cloned_.contains(path)) STEPPE_TRY_VOID(remove(pass, path));
  }
  for (const ScannedFile& file : scan.files) {
    STEPPE_TRY_VOID(limits.may_go_on());
    STEPPE_TRY_VOID(tolerate(clone_entry(pass, file)));
  }

  // Directories come last, because making a file changes its directory's time.
  while (!stale_directories_.empty()) {
    const auto directory = std::prev(stale_directories_.end());
    const auto known = cloned_.find(*directory);
    if (known != cloned_.end() && S_ISDIR(known->second.stamp.type))
      STEPPE_TRY_VOID(tolerate(clone_attributes(pass, *directory)));
    stale_directories_.erase(directory);
  }
  return pass.update;
}

TreeClone::Match TreeClone::match(const TreeScan& scan) const {
  const bool has_other_paths = scan.scope ? !vanished_paths(scan).empty() : scan.files.size() != cloned_.size();
  if (has_other_paths || !stale_directories_.empty()) return Match::kDiffers;

  Match match = Match::kSameContent;
  for (const ScannedFile& file : scan.files) {
    const auto known = cloned_.find(file.path);
    if (known == cloned_.end() || !known->second.is_of(file)) return Match::kDiffers;
    if (!known->second.settled) match = Match::kSameStamps;
  }
  return match;
}

std::vector<std::string> TreeClone::differences(const TreeScan& scan) const {
  std::vector<std::string> paths = vanished_paths(scan);
  for (const ScannedFile& file : scan.files) {
    const auto known = cloned_.find(file.path);
    if (known == cloned_.end() || !known->second.is_of(file)) paths.push_back(file.path);
  }
  return paths;
}

bool TreeClone::is_settled() const {
  return std::ranges::all_of(cloned_, [](const auto& entry) { return entry.second.settled; });
}

std::vector<std::string> TreeClone::unsettled_paths() const {
  std::vector<std::string> paths;
  for (const auto& [path, cloned] : cloned_) {
    if (!cloned.settled) paths.push_back(path);
  }
  return paths;
}

}  // namespace steppe::volumes
