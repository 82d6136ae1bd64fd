#pragma once

#include <string>

#include "init/machine/gpt.h"
#include "init/sys/kernel/block_device.h"

namespace steppe::storage {

// A block device of the host, for the questions of content.h.
class DeviceReader final : public machine::BlockReader {
 public:
  static Result<DeviceReader> open(const std::string& path) {
    STEPPE_TRY(kernel::BlockDevice device, kernel::BlockDevice::open(path, kernel::BlockDevice::Access::kRead));
    return DeviceReader(std::move(device));
  }

  uint32_t block_bytes() const override { return device_.block_bytes(); }
  uint64_t blocks() const override { return device_.bytes() / block_bytes(); }
  Result<> read(uint64_t first, ByteSpan into) override { return device_.read(first * block_bytes(), into); }
  Backing backing() override { return {device_.fd()}; }

 private:
  explicit DeviceReader(kernel::BlockDevice device) : device_(std::move(device)) {}

  kernel::BlockDevice device_;
};

}  // namespace steppe::storage
