#include "agent/volumes/moment/tree_scan.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <format>
#include <map>

#include "agent/volumes/archive/attributes.h"
#include "agent/volumes/archive/listing.h"
#include "init/sys/tree/tree_walk.h"

namespace steppe::volumes {
namespace {

struct TreeScanner {
  const kernel::Beneath& tree;
  kernel::TreeWalk walk{{"."}};
  TreeScan scan = {};
  std::map<std::pair<uint64_t, uint64_t>, size_t> first_names = {};  // by device and inode

  Result<> add_next() {
    ScannedFile file{.path = walk.next()};
    if (!is_volume_data(file.path)) return {};

    STEPPE_TRY(const kernel::Fd opened, tree.open(file.path, O_PATH | O_NOFOLLOW));
    struct stat status{};
    if (::fstat(opened.get(), &status) != 0) return Error::from_errno(errno, "stat " + file.path);
    if (S_ISSOCK(status.st_mode)) return {};
    if (S_ISCHR(status.st_mode) || S_ISBLK(status.st_mode))
      return {Code::kUnsupported, file.path + " is a device file, which cannot be copied: remove it"};

    file.stamp = {.device = status.st_dev,
                  .inode = status.st_ino,
                  .size = static_cast<uint64_t>(status.st_size),
                  .changed_ns = status.st_ctim.tv_sec * std::nano::den + status.st_ctim.tv_nsec,
                  .type = status.st_mode & S_IFMT};
    if (S_ISDIR(status.st_mode)) {
      STEPPE_TRY_VOID(walk.enter(tree, file.path, kMostFiles));
    } else if (status.st_nlink > 1) {
      const auto [first, added] = first_names.try_emplace({status.st_dev, status.st_ino}, scan.files.size());
      if (!added) file.first_name = scan.files[first->second].path;
    }

    if (file.first_name.empty()) scan.disk_bytes += kernel::file_info(status).disk.count;
    scan.files.push_back(std::move(file));
    return {};
  }
};

}  // namespace

Result<TreeScan> scan_tree(const kernel::Beneath& tree) {
  TreeScanner scanner{tree};
  STEPPE_TRY_VOID(scanner.add_next());

  while (scanner.walk.waiting() > 0) {
    if (scanner.scan.files.size() + scanner.walk.waiting() > kMostFiles)
      return Error(Code::kUnsupported, std::format("the volume has more than {} files", kMostFiles));

    const Result<> added = scanner.add_next();
    if (!added.ok() && !was_replaced(added.error())) return added.error();
  }
  return std::move(scanner.scan);
}

}  // namespace steppe::volumes
