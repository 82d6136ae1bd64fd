#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "init/base/result.h"

namespace steppe::storage {

// What lies between a partition and its file system on an encrypted machine. It holds the key. `partition` is a path
// such as "/dev/vda2". Blocking.
class EncryptedVolumes {
 public:
  virtual ~EncryptedVolumes() = default;
  // Makes the partition an empty volume. What it held is lost.
  virtual Result<> format(const std::string& partition) = 0;
  // Makes the volume's content appear at opened_path(partition). kDenied: it has another key.
  virtual Result<> open(const std::string& partition) = 0;
  virtual Result<> close(const std::string& partition) = 0;
};

// How a start gets the key. Left empty, an encrypted disk stays locked.
struct Unlocking {
  // Whether the ESP, which is mounted by then, holds a sealed key.
  std::function<bool()> has_sealed_key;
  // Called once, and may wait for a person. `state` is the volume that the key must fit, or "" if there is none yet.
  // The result outlives set_up().
  std::function<Result<EncryptedVolumes*>(const std::string& state)> unlock;
};

inline constexpr std::string_view kMapperDirectory = "/dev/mapper/";

// "/dev/vda2" -> "/dev/mapper/steppe-vda2".
inline std::string opened_path(std::string_view partition) {
  return std::string(kMapperDirectory) + "steppe-" + std::string(partition.substr(partition.rfind('/') + 1));
}

// Whether a mount with this source is of the partition, encrypted or not.
inline bool is_source_of(std::string_view source, std::string_view partition) {
  return source == partition || source == opened_path(partition);
}

}  // namespace steppe::storage
