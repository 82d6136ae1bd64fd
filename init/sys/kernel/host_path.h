#pragma once

#include <cstdint>
#include <string>
#include <string_view>

// The one rule for the host paths of a node with a read-only root: those of containers' binds, of `host_volume` and of
// `mount`. All calls block.
//
//   1. A path that holds data keeps its place.
//   2. System files (certificates, time zones, the machine id, modules) are the machine's own, read-only.
//   3. Every other path lies below `root`, which is /data/host on a machine.
namespace steppe::kernel {

struct HostPlace {
  enum class Kind : uint8_t {
    kData,    // made if it is missing
    kSystem,  // read-only
    kAbsent,  // a system file that this machine does not have
  };
  Kind kind = Kind::kData;
  std::string path;
  bool operator==(const HostPlace&) const = default;
};

// A job can only have data below `root`. The node's owner may also name a directory that exists, such as /data/volumes.
enum class NamedBy : uint8_t { kJob, kOwner };

// `written` is an absolute path.
HostPlace place_host_path(const std::string& root, const std::string& written, NamedBy named_by);

// Whether `path` is a file, or has one below it. Directories alone are no data: naming a missing path makes them.
bool holds_data(const std::string& path);

// Whether `path` is `directory` or lies below it. Both are normal.
bool path_lies_in(std::string_view path, std::string_view directory);

}  // namespace steppe::kernel
