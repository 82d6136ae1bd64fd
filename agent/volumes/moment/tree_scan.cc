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

FileStamp stamp_of(const struct stat& status) {
  return {.device = status.st_dev,
          .inode = status.st_ino,
          .size = static_cast<uint64_t>(status.st_size),
          .changed_ns = status.st_ctim.tv_sec * std::nano::den + status.st_ctim.tv_nsec,
          .type = status.st_mode & S_IFMT};
}

struct TreeScanner {
  const kernel::Beneath& tree;
  ScanVisitor visit = {};
  kernel::TreeWalk walk{{"."}};
  StatusReader statuses{tree};
  TreeScan scan = {};
  std::map<std::pair<uint64_t, uint64_t>, size_t> first_names = {};  // by device and inode

  Result<> add_next() {
    ScannedFile file{.path = walk.next()};
    if (!is_volume_data(file.path)) return {};

    kernel::Fd opened;
    struct stat status{};
    if (visit) {
      STEPPE_TRY(opened, tree.open(file.path, O_PATH | O_NOFOLLOW));
      if (::fstat(opened.get(), &status) != 0) return Error::from_errno(errno, "stat " + file.path);
    } else {
      STEPPE_TRY(status, statuses.of(file.path));
    }
    if (is_skipped(status, file.path, scan.skipped)) return {};

    file.stamp = stamp_of(status);
    file.modified_ns = kernel::file_info(status).modified_ns;
    file.links = status.st_nlink;
    if (visit) visit(file, opened);

    if (S_ISDIR(status.st_mode)) {
      if (visit && ::fstat(opened.get(), &status) != 0) return Error::from_errno(errno, "stat " + file.path);
      file.stamp = stamp_of(status);
      if (!scan.scope || scan.scope->in_subtree(file.path)) STEPPE_TRY_VOID(walk.enter(tree, file.path, kMostFiles));
    } else if (status.st_nlink > 1) {
      const auto [first, added] = first_names.try_emplace({status.st_dev, status.st_ino}, scan.files.size());
      if (!added) file.first_name = scan.files[first->second].path;
    }

    if (file.first_name.empty()) scan.disk_bytes += kernel::file_info(status).disk.count;
    scan.files.push_back(std::move(file));
    return {};
  }

  Result<TreeScan> add_rest() {
    while (walk.waiting() > 0) {
      if (scan.files.size() + walk.waiting() > kMostFiles)
        return Error(Code::kUnsupported, std::format("the volume has more than {} files", kMostFiles));

      const Result<> added = add_next();
      if (!added.ok() && !was_replaced(added.error())) return added.error();
    }
    return std::move(scan);
  }
};

}  // namespace

std::string directory_of(const std::string& path) {
  const size_t slash = path.rfind('/');
  return slash == std::string::npos ? "." : path.substr(0, slash);
}

bool ScanScope::in_subtree(std::string path) const {
  for (; path != "."; path = directory_of(path)) {
    if (subtrees.contains(path)) return true;
  }
  return false;
}

Result<TreeScan> scan_tree(const kernel::Beneath& tree) { return scan_and_visit(tree, {}); }

Result<TreeScan> scan_and_visit(const kernel::Beneath& tree, const ScanVisitor& visit) {
  TreeScanner scanner{tree, visit};
  STEPPE_TRY_VOID(scanner.add_next());
  return scanner.add_rest();
}

Result<TreeScan> scan_part(const kernel::Beneath& tree, const ScanScope& scope) {
  TreeScanner scanner{tree};
  scanner.scan.scope = scope;
  STEPPE_TRY_VOID(scanner.add_next());

  std::vector<std::string> tops;
  for (const std::string& path : scope.files) {
    if (path != "." && !scope.in_subtree(path)) tops.push_back(path);
  }
  for (const std::string& path : scope.subtrees) {
    if (!scope.in_subtree(directory_of(path))) tops.push_back(path);
  }
  scanner.walk = kernel::TreeWalk(std::move(tops));
  return scanner.add_rest();
}

}  // namespace steppe::volumes
