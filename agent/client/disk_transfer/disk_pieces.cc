#include "agent/client/disk_transfer/disk_pieces.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <format>

#include "agent/schema/nodes.pb.h"
#include "init/base/text.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/tree/file_content.h"
#include "init/sys/tree/tree_walk.h"

namespace steppe::client {
namespace {

constexpr uint64_t kDiskEntryCost = 256;  // of a piece, beside path and data
constexpr uint64_t kDiskBlock = 4096;     // what an entry takes of a disk at least
constexpr size_t kMostInOneDirectory = 2'000'000;
constexpr int kDeepestDisk = 256;

class DiskWalk {
 public:
  DiskWalk(const kernel::Beneath& alloc, const DiskPlace& after, Bytes most, schema::DiskPieceReply& piece)
      : alloc_(alloc), after_(after), most_(most.count), piece_(piece) {}

  Result<> visit_next(kernel::TreeWalk& walk) {
    const std::string path = walk.next();
    const bool sent = !kernel::walked_before(after_.path, path);
    if (sent && path != after_.path && !kernel::lies_below(after_.path, path)) return {};
    if (used_ >= most_) {
      more_ = true;
      return {};
    }
    STEPPE_TRY(const kernel::FileInfo info, alloc_.stat(path));
    if (info.type == kernel::FileType::kFile) return add_file(path, info, sent);
    if (info.type == kernel::FileType::kSymlink && !sent) return add_link(path, info);
    if (info.type != kernel::FileType::kDirectory) return {};
    if (std::ranges::count(path, '/') - 1 > kDeepestDisk)
      return Error(Code::kExhausted, "its directories are nested too deep");
    if (!sent) add(path, info, S_IFDIR);
    return walk.enter(alloc_, path, kMostInOneDirectory);
  }
  bool more() const { return more_; }

 private:
  schema::DiskEntry& add(const std::string& path, const kernel::FileInfo& info, uint32_t type) {
    schema::DiskEntry& entry = *piece_.add_entries();
    entry.set_path(path);
    entry.set_mode(type | info.mode);
    entry.set_uid(info.uid);
    entry.set_gid(info.gid);
    entry.set_modified_ns(info.modified_ns);
    used_ += kDiskEntryCost + path.size();
    return entry;
  }

  Result<> add_file(const std::string& path, const kernel::FileInfo& info, bool begun) {
    const uint64_t offset = begun ? after_.offset : 0;
    if (begun && offset >= info.size.count) return {};
    STEPPE_TRY(const kernel::Fd file, alloc_.open_file(path));
    STEPPE_TRY(std::string data, kernel::read_range(file, offset, std::min(info.size.count - offset, most_ - used_)));
    const size_t got = data.size();
    if (got == 0 && info.size.count > 0)
      return Error(Code::kIo, std::format("{} changes while it is read", to_utf8(path)));

    schema::DiskEntry& entry = add(path, info, S_IFREG);
    entry.set_offset(offset);
    entry.set_data(std::move(data));
    used_ += got;
    more_ = offset + got < info.size.count;
    return {};
  }

  Result<> add_link(const std::string& path, const kernel::FileInfo& info) {
    STEPPE_TRY(std::string target, kernel::link_target(alloc_, path));
    used_ += target.size();
    add(path, info, S_IFLNK).set_data(std::move(target));
    return {};
  }

  const kernel::Beneath& alloc_;
  const DiskPlace& after_;
  uint64_t most_, used_ = 0;
  schema::DiskPieceReply& piece_;
  bool more_ = false;
};

// What is all zeros stays a hole. Gives the bytes that the disk has less.
Result<uint64_t> write_disk_file(const kernel::Beneath& into, const schema::DiskEntry& entry) {
  STEPPE_TRY(const kernel::Fd file, entry.offset() == 0 ? into.open(entry.path(), O_WRONLY | O_CREAT | O_EXCL, 0600)
                                                        : into.open(entry.path(), O_WRONLY));
  const std::string name = to_utf8(entry.path());
  STEPPE_TRY(const uint64_t stored, kernel::write_range(file, name, entry.offset(), entry.data()));

  const int64_t modified_ns = std::max<int64_t>(entry.modified_ns(), 0);
  const timespec modified{.tv_sec = modified_ns / 1'000'000'000, .tv_nsec = modified_ns % 1'000'000'000};
  const timespec times[] = {modified, modified};
  if (futimens(file.get(), times) != 0) return Error::from_errno(errno, "set the time of " + name);
  return stored;
}

Result<uint64_t> write_disk_entry(const kernel::Beneath& into, const schema::DiskEntry& entry) {
  uint64_t taken = entry.offset() == 0 ? kDiskBlock : 0;
  // An agent that is not root has to write what follows, and to remove it in the end.
  const bool root = geteuid() == 0;
  if (S_ISDIR(entry.mode())) {
    STEPPE_TRY_VOID(into.make_directories(entry.path(), 0777));
    STEPPE_TRY_VOID(kernel::change_mode(into, entry.path(), (entry.mode() & 01777) | (root ? 0 : 0700)));
  } else if (S_ISREG(entry.mode())) {
    STEPPE_TRY(const uint64_t bytes, write_disk_file(into, entry));
    taken += bytes;
    STEPPE_TRY_VOID(kernel::change_mode(into, entry.path(), (entry.mode() & 0777) | (root ? 0 : 0600)));
  } else if (S_ISLNK(entry.mode())) {
    STEPPE_TRY_VOID(into.symlink(entry.data(), entry.path()));
  } else {
    return Error(Code::kCorrupt, std::format("{} is no directory, file or link", to_utf8(entry.path())));
  }
  // Where no file can be given away, tasks run as the agent does.
  if (entry.offset() == 0) (void)kernel::change_owner(into, entry.path(), entry.uid(), entry.gid());
  return taken;
}

}  // namespace

std::vector<std::string> kept_directories(const std::vector<std::string>& tasks) {
  std::vector<std::string> out{"alloc/data"};
  for (const std::string& task : tasks) out.push_back(task + "/local");
  return out;
}

Result<> read_disk_piece(const kernel::Beneath& alloc, std::vector<std::string> kept, const DiskPlace& after,
                         Bytes most, schema::DiskPieceReply& piece) {
  // A task may have removed a directory, or put a link in its place.
  std::erase_if(kept, [&](const std::string& directory) {
    const Result<kernel::FileInfo> info = alloc.stat(directory);
    return !info.ok() || info->type != kernel::FileType::kDirectory;
  });

  kernel::TreeWalk paths(std::move(kept));
  DiskWalk walk(alloc, after, most, piece);
  while (paths.waiting() > 0 && !walk.more()) STEPPE_TRY_VOID(walk.visit_next(paths));
  piece.set_last(!walk.more());
  return {};
}

Result<> DiskCopy::add(const schema::DiskPieceReply& piece) {
  if (piece.entries().empty() && !piece.last()) return Error(Code::kCorrupt, "a piece is empty");
  for (const schema::DiskEntry& entry : piece.entries()) {
    const std::string& path = entry.path();
    const bool goes_on = path == place_.path && entry.offset() == place_.offset && entry.offset() > 0 &&
                         S_ISREG(entry.mode()) && !entry.data().empty();
    if (!kernel::is_plain_path(path) || !(goes_on || (kernel::walked_before(place_.path, path) && entry.offset() == 0)))
      return Error(Code::kCorrupt, std::format("\"{}\" is out of place", to_utf8(path.substr(0, 256))));
    place_ = {path, entry.offset() + entry.data().size()};
    const bool kept = std::ranges::any_of(kept_, [&](const std::string& directory) {
      return kernel::lies_below(path, directory) || (path == directory && S_ISDIR(entry.mode()));
    });
    if (!kept) continue;
    STEPPE_TRY(const uint64_t taken, write_disk_entry(into_, entry));
    written_.count += taken;
    if (written_ > limit_)
      return Error(Code::kExhausted, std::format("it is larger than the {} MiB that fit here", limit_.count >> 20));
  }
  return {};
}

}  // namespace steppe::client
