#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <format>

#include "agent/volumes/archive/attributes.h"
#include "agent/volumes/archive/digest_cache.h"
#include "agent/volumes/archive/mirror.h"
#include "init/sys/bulk/tree_sync.h"
#include "init/sys/tree/file_content.h"
#include "init/sys/tree/tree_walk.h"

namespace steppe::volumes {
namespace {

Result<> check_mirror_room(const kernel::Beneath& tree, const Listing& present, Bytes disk, uint64_t files) {
  struct statvfs free;
  if (::fstatvfs(tree.fd(), &free) != 0) return Error::from_errno(errno, "measure " + tree.name());

  const uint64_t room = free.f_bavail * free.f_frsize + present.disk_bytes;
  if (disk.count > room)
    return {Code::kExhausted,
            std::format("it has room for {} MiB, and the volume needs {} MiB", room >> 20, disk.count >> 20)};

  // A file system without a fixed number of inodes reports none.
  const uint64_t inodes = free.f_favail + present.files.size();
  if (free.f_files != 0 && files > inodes)
    return {Code::kExhausted, std::format("it has room for {} files, and the volume has {}", inodes, files)};
  return {};
}

Result<> check_mirrored(const schema::MirroredFile& file) {
  const uint64_t blocks = file.hole() ? 0 : (file.length() + kMirrorBlock - 1) / kMirrorBlock;
  const bool fits =
      file.hole() ? file.data().empty() && file.offset() <= file.size() && file.length() <= file.size() - file.offset()
                  : file.length() <= kMirrorPiece && file.data().size() <= file.length();
  const bool sound = kernel::is_plain_path(file.path()) && (!file.hard_link() || kernel::is_plain_path(file.link())) &&
                     fits && file.digests().size() == blocks * kBlockDigestSize;
  if (!sound) return {Code::kCorrupt, "the source has sent a damaged entry for " + file.path().substr(0, 256)};
  return {};
}

// Never waits, as it would for a FIFO.
Result<kernel::Fd> open_to_change(const kernel::Beneath& tree, const std::string& path) {
  return tree.open(path, O_RDWR | O_NONBLOCK);
}

Result<> add_differing_ranges(const kernel::Beneath& tree, const schema::MirroredFile& file, DigestCache* cache,
                              schema::MirrorBatch& wanted) {
  STEPPE_TRY(const kernel::Fd opened, open_to_change(tree, file.path()));
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(opened, file.path()));
  if (info.size.count != file.size() && ::ftruncate(opened.get(), static_cast<off_t>(file.size())) != 0)
    return Error::from_errno(errno, "set the size of " + file.path());
  if (file.hole()) return make_hole(opened, file.path(), {file.offset(), file.offset() + file.length()});

  std::string own(file.digests().size(), '\0');  // The file has only zeros beyond its former end.
  if (file.offset() < info.size.count) {
    STEPPE_TRY(own, cache != nullptr ? cache->digests(opened, file.offset(), file.length())
                                     : block_digests(opened, file.offset(), file.length()));
  }

  schema::MirroredFile* range = nullptr;
  for (uint64_t at = 0; at < file.length(); at += kMirrorBlock) {
    const size_t index = at / kMirrorBlock * kBlockDigestSize;
    const std::string_view digest = std::string_view(file.digests()).substr(index, kBlockDigestSize);
    if (std::string_view(own).substr(index).starts_with(digest)) {
      range = nullptr;
      continue;
    }

    if (range == nullptr) {
      range = wanted.add_files();
      range->set_path(file.path());
      range->set_offset(file.offset() + at);
    }
    range->set_length(range->length() + std::min(kMirrorBlock, file.length() - at));
    range->mutable_digests()->append(digest);
  }
  return {};
}

Attributes wanted_attributes(const schema::MirroredFile& file, kernel::FileType type) {
  Attributes wanted{{.type = type,
                     .mode = file.mode() & 07777,
                     .uid = file.uid(),
                     .gid = file.gid(),
                     .modified_ns = file.modified_ns()}};
  for (const schema::MirroredAttribute& attribute : file.attributes())
    wanted.extended[attribute.name()] = attribute.value();
  return wanted;
}

Result<> create_entry(const kernel::Beneath& tree, const schema::MirroredFile& file) {
  const std::string& path = file.path();
  if (file.hard_link()) return make_hard_link(tree, file.link(), path);
  if (S_ISDIR(file.mode())) return tree.make_directories(path, 0700);
  if (S_ISLNK(file.mode())) return tree.symlink(file.link(), path);
  if (S_ISFIFO(file.mode())) return make_fifo(tree, path);
  if (!S_ISREG(file.mode())) return {Code::kCorrupt, path + " is not a file, directory, link or FIFO"};
  STEPPE_TRY_VOID(tree.open(path, O_WRONLY | O_CREAT | O_EXCL, 0600));
  return {};
}

Result<> mirror_attributes(const kernel::Beneath& tree, const schema::MirroredFile& file) {
  STEPPE_TRY(FileAttributes present, FileAttributes::open(tree, file.path()));
  const Attributes wanted = wanted_attributes(file, present.get().info.type);
  STEPPE_TRY_VOID(present.set(wanted));
  if (same_attributes(present.get(), wanted)) return {};
  return {Code::kUnsupported,
          "its file system does not keep the owner, mode, exact time or attributes of " + file.path()};
}

// The file keeps the owner that mirror_attributes() has left it with.
Result<> mirror_mode_and_time(const kernel::Beneath& tree, const schema::MirroredFile& file) {
  STEPPE_TRY(kernel::FileInfo info, tree.stat(file.path()));
  info.mode = file.mode() & 01777;
  info.modified_ns = file.modified_ns();
  return write_attributes(tree, file.path(), {info});
}

}  // namespace

Result<MirrorTarget> MirrorTarget::begin(const std::string& directory, Writers writers, Bytes disk, uint64_t files,
                                         std::shared_ptr<DigestCache> cache) {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  STEPPE_TRY(Listing present, list_volume(tree, Writers::kStopped));
  STEPPE_TRY_VOID(check_mirror_room(tree, present, disk, files));
  if (cache) cache->begin_pass();

  MirrorTarget target;
  target.cache_ = std::move(cache);
  target.directory_ = directory;
  target.writers_ = writers;
  target.unvisited_ = std::move(present.files);
  target.unvisited_.pop_front();
  return target;
}

// Removes the first of the unvisited files, with all below it.
Result<> MirrorTarget::remove_unvisited(const kernel::Beneath& tree) {
  const std::string path = std::move(unvisited_.front().path);
  unvisited_.pop_front();
  while (!unvisited_.empty() && kernel::lies_below(unvisited_.front().path, path)) unvisited_.pop_front();
  return tree.remove_tree(path);
}

Result<bool> MirrorTarget::can_stay(const kernel::Beneath& tree, const schema::MirroredFile& file,
                                    const ListedFile& old) {
  if (old.type != file.mode()) return false;
  if (S_ISDIR(old.type)) return true;

  const kernel::FileInfo& info = old.info;
  if (file.hard_link()) {
    STEPPE_TRY(const kernel::FileInfo first, tree.stat(file.link()));
    return first.inode == info.inode;
  }
  if (S_ISLNK(old.type) && (old.hard_link || old.link != file.link())) return false;

  // Two names of one file here may be two files on the source by now.
  return info.links == 1 || kept_inodes_.insert(info.inode).second;
}

Result<std::optional<ListedFile>> MirrorTarget::make_entry(const kernel::Beneath& tree,
                                                           const schema::MirroredFile& file) {
  const std::string& path = file.path();
  while (!unvisited_.empty() && kernel::walked_before(unvisited_.front().path, path))
    STEPPE_TRY_VOID(remove_unvisited(tree));

  if (!unvisited_.empty() && unvisited_.front().path == path) {
    STEPPE_TRY(const bool stays, can_stay(tree, file, unvisited_.front()));
    if (stays) {
      std::optional old(std::move(unvisited_.front()));
      unvisited_.pop_front();
      return old;
    }
    STEPPE_TRY_VOID(remove_unvisited(tree));
  }

  STEPPE_TRY_VOID(create_entry(tree, file));
  return std::optional<ListedFile>();
}

Result<> MirrorTarget::compare_entry(const kernel::Beneath& tree, const schema::MirroredFile& file,
                                     schema::MirrorBatch& wanted) {
  std::optional<ListedFile> old;
  if (file.offset() == 0) {
    STEPPE_TRY(old, make_entry(tree, file));
  }
  if (!S_ISREG(file.mode()) || file.hard_link()) return {};

  const bool is_whole = old && old->content_size == file.size() && file.length() == file.size() && !file.hole();
  DigestCache::SmallFile* known = cache_ && is_whole ? cache_->small_file(*old) : nullptr;
  if (known == nullptr || known->digest_text() != file.digests()) {
    const int differing = wanted.files_size();
    STEPPE_TRY_VOID(add_differing_ranges(tree, file, cache_.get(), wanted));
    if (wanted.files_size() != differing) known = nullptr;
    if (known != nullptr) known->set_digest(file.digests());
  }

  if (file.offset() == 0 && (known == nullptr || !known->is_synced)) unsynced_.push_back(file.path());
  if (known != nullptr) unchanged_.push_back(*std::move(old));
  return {};
}

Result<> MirrorTarget::finish_entry(const kernel::Beneath& tree, const schema::MirroredFile& file) {
  while (!unchanged_.empty() && kernel::walked_before(unchanged_.front().path, file.path())) unchanged_.pop_front();
  const bool is_unchanged = !unchanged_.empty() && unchanged_.front().path == file.path();
  DigestCache::SmallFile* known = is_unchanged ? cache_->small_file(unchanged_.front()) : nullptr;
  if (known != nullptr && known->has_no_attributes &&
      same_attributes({unchanged_.front().info}, wanted_attributes(file, kernel::FileType::kFile)))
    return {};

  // A change moves the file's change time, which ends what is known of it.
  Result<> kept = mirror_attributes(tree, file);
  if (known != nullptr) known->has_no_attributes = kept.ok() && file.attributes().empty();
  if (kept.ok() || !may_simplify_) return kept;

  STEPPE_TRY_VOID(mirror_mode_and_time(tree, file));
  simplified_.push_back(file.path());
  return {};
}

Result<> MirrorTarget::finish_entries(const kernel::Beneath& tree, const schema::MirrorBatch& described) {
  while (!unvisited_.empty()) STEPPE_TRY_VOID(remove_unvisited(tree));

  for (const schema::MirroredFile& file : described.files()) {
    if (file.path() != ".") STEPPE_TRY_VOID(check_mirrored(file));
    STEPPE_TRY_VOID(finish_entry(tree, file));
  }
  if (!described.last()) return {};

  STEPPE_TRY_VOID(bulk::sync_files(tree, unsynced_));
  if (cache_) cache_->end_pass();
  return {};
}

Result<schema::MirrorBatch> MirrorTarget::compare(const schema::MirrorBatch& described) {
  if (described.number() != batches_++ || bytes_owed_ != 0)
    return Error(Code::kUnavailable, "a part of the copy was lost or repeated");
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory_));

  schema::MirrorBatch wanted;
  if (described.attributes() || described.last()) {
    STEPPE_TRY_VOID(finish_entries(tree, described));
    return wanted;
  }

  for (const schema::MirroredFile& file : described.files()) {
    STEPPE_TRY_VOID(check_mirrored(file));
    STEPPE_TRY_VOID(compare_entry(tree, file, wanted));
  }
  for (const schema::MirroredFile& range : wanted.files()) bytes_owed_ += range.length();
  return wanted;
}

Result<> MirrorTarget::write(const schema::MirrorBatch& piece) {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory_));
  for (const schema::MirroredFile& range : piece.files()) {
    STEPPE_TRY_VOID(check_mirrored(range));
    if (range.hole()) return {Code::kCorrupt, "the source has sent a hole as data"};
    STEPPE_TRY(const kernel::Fd file, open_to_change(tree, range.path()));
    STEPPE_TRY_VOID(kernel::write_range(file, range.path(), range.offset(), range.data()));

    if (writers_ == Writers::kStopped) {
      STEPPE_TRY(const std::string stored, block_digests(file, range.offset(), range.length()));
      if (stored != range.digests())
        return {Code::kCorrupt, std::format("the copy of {} differs from the source", range.path())};
    }
    bytes_owed_ -= range.length();
  }
  return {};
}

}  // namespace steppe::volumes
