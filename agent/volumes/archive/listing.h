#pragma once

#include <sys/stat.h>

#include <deque>
#include <string>
#include <vector>

#include "init/sys/kernel/beneath.h"

// Lists the files of a volume that can leave its node. The calls block.
namespace steppe::volumes {

// While writers run, files may come, go and change at any moment. Once they are stopped, that is an error.
enum class Writers : uint8_t { kRunning, kStopped };

// Reads the status of a walk's files, with one system call for most. It follows no link.
class StatusReader {
 public:
  explicit StatusReader(const kernel::Beneath& tree) : tree_(tree) {}

  const kernel::Beneath& tree() const { return tree_; }
  Result<struct stat> of(const std::string& path);

 private:
  const kernel::Beneath& tree_;
  std::string directory_;
  kernel::Fd opened_;
};

// Tells whether it is a socket or a device file, which cannot leave its node. Adds the first few devices to `named`.
bool is_skipped(const struct stat& status, const std::string& path, std::vector<std::string>& named);

struct ListedFile {
  std::string path;
  std::string link = {};  // A symbolic link has its target here, and a hard link the file's first name.
  uint64_t content_size = 0;
  int64_t changed_ns = 0;
  uint32_t type = 0;  // These are the S_IFMT bits.
  bool hard_link = false;
  kernel::FileInfo info = {};
};

struct Listing {
  std::deque<ListedFile> files;  // They are in the order of a kernel::TreeWalk, and the first is ".".
  std::vector<std::string> left_out;  // the first few device files
  uint64_t content_bytes = 0, disk_bytes = 0;
};

// Sockets and device files are left out. kExhausted above kMostFiles.
Result<Listing> list_volume(const kernel::Beneath& volume, Writers writers);

// Fails with volume_changed() if the file's change time is another by now.
Result<> check_as_listed(StatusReader& volume, const ListedFile& file);
Error volume_changed();
// Tells whether the error says that a path is gone, or has become a file of another type.
bool was_replaced(const Error& error);

}  // namespace steppe::volumes
