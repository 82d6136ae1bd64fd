#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "init/sys/fat/volume.h"

namespace steppe::rented {

// The first partition of a release's disk image, plain or compressed. Nothing is mounted, since nothing of it is
// verified yet. A compressed one is unpacked into memory, without its zeros. All calls block.
class DiskImage {
 public:
  static Result<DiskImage> open(const std::string& path);

  // kNotFound if there is no such file.
  Result<std::string> read(std::string_view path);
  // Returns the one OS image in EFI/Linux.
  Result<std::string> read_os_image();

 private:
  DiskImage(std::unique_ptr<fat::Device> partition, fat::Volume volume)
      : partition_(std::move(partition)), volume_(volume) {}

  std::unique_ptr<fat::Device> partition_;
  fat::Volume volume_;
};

// Returns the squashfs that is a file of an OS image's initrd. Pure.
Result<std::string_view> find_root_file_system(std::string_view initrd);

}  // namespace steppe::rented
