#pragma once

#include <deque>
#include <string>
#include <vector>

#include "init/sys/kernel/beneath.h"

// Lists the files of a volume that can leave its node. The calls block.
namespace steppe::volumes {

// While writers run, files may come, go and change at any moment. Once they are stopped, that is an error.
enum class Writers : uint8_t { kRunning, kStopped };

// A device file cannot leave its node.
enum class DeviceFiles : uint8_t { kRefused, kLeftOut };

struct ListedFile {
  std::string path;
  std::string link = {};  // A symbolic link has its target here, and a hard link the file's first name.
  uint64_t content_size = 0;
  int64_t changed_ns = 0;
  uint32_t type = 0;  // These are the S_IFMT bits.
  bool hard_link = false;
};

struct Listing {
  std::deque<ListedFile> files;  // They are in the order of a kernel::TreeWalk, and the first is ".".
  std::vector<std::string> left_out;  // the device files
  uint64_t content_bytes = 0, disk_bytes = 0;
};

// Sockets are left out. kUnsupported for a refused device file, kExhausted above kMostFiles.
Result<Listing> list_volume(const kernel::Beneath& volume, Writers writers,
                            DeviceFiles devices = DeviceFiles::kRefused);

// Fails with volume_changed() if the file's change time is another by now.
Result<> check_as_listed(const kernel::Beneath& volume, const ListedFile& file);
Error volume_changed();
// Tells whether the error says that a path is gone, or has become a file of another type.
bool was_replaced(const Error& error);

}  // namespace steppe::volumes
