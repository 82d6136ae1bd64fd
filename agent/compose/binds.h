#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

// What the translation of binds is told about a project's past, and what it tells of their places (decision 0460).
namespace steppe::compose {

struct VolumePath {
  std::string volume, path;  // Without a path it is the whole volume.
  auto operator<=>(const VolumePath&) const = default;
};

// A task, and the destination of one of its artifacts.
using UploadPlace = std::pair<std::string, std::string>;

// A bound path that lives in a volume.
struct Bind {
  enum class Kind : uint8_t {
    kTree,
    kFolder,  // an absolute one, which belongs to the namespace
    kOwnVolume,  // a cache, or a folder of data that release 0.2.0 has made
  };

  std::string name;  // as people write it: "./data", "/opt/app", "~/media"
  std::string local_path;
  Kind kind = Kind::kTree;
  VolumePath place = {};
  bool is_written = false;
  bool meets_writer = false;  // some service writes to it, or to a path above or in it
  std::set<UploadPlace> uploads = {};  // where the project's present job has it as an upload
};

enum class HostPaths : uint8_t { kUndecided, kNode, kNamespace };

struct StorageOptions {
  struct Seed {
    std::string source;
    uint64_t bytes = 0;
  };
  struct Upload {
    std::string source;
    bool is_file = false;
    bool is_writable = false;  // only in a job that release 0.2.0 translated
  };

  HostPaths host_paths = HostPaths::kUndecided;  // Undecided ones become the namespace's.
  std::set<std::string> bind_volumes = {};  // those beside the tree that binds have had
  std::map<VolumePath, Seed> seeds = {};
  bool names_local_files = true;  // as the seeds of the tree, which `job run` then sends
  // Those of the present job. One stays while its files are not here, unless it is `emptied`.
  std::map<UploadPlace, Upload> uploads = {};
  std::set<std::string> emptied = {};  // local paths
};

}  // namespace steppe::compose
