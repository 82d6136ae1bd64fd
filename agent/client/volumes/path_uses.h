#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/client/volumes/node_link.h"

namespace steppe::client {

struct PathUse {
  std::string path;
  bool writes = true;

  // A monitor may bind "/", so a directory above the volume counts only on request, and only if it is writable.
  enum class Reach : uint8_t { kInside, kAlsoAbove };
  bool touches(std::string_view volume, Reach reach) const;
};

// No task that uses the path starts while this lasts.
struct VolumeHold {
  std::string name, path, why;
  PathUse::Reach reach = PathUse::Reach::kInside;
};

// Finds the allocations that use a directory of the host, under whatever name: as a host volume, a named volume or a
// bound path. Loop thread of the client.
class PathUses {
 public:
  explicit PathUses(NodeLink& node) : node_(node), guard_(node.loop) {}

  // Follows the symbolic links in all paths that are in use, and in `volumes`. The other calls go by what it last found,
  // so that nothing can start between their answer and the caller's next step.
  io::Task<void> resolve_links(std::vector<std::string> volumes, std::stop_token stop);

  bool are_same(const std::string& a, const std::string& b) const { return real_path(a) == real_path(b); }
  bool overlap(const std::string& a, const std::string& b) const;
  bool uses(const std::string& alloc_id, const std::string& volume, PathUse::Reach reach) const;
  // kUnavailable until the agent knows all its tasks.
  Result<std::vector<std::string>> users_of(const std::string& volume, PathUse::Reach reach) const;
  // kExists names an allocation.
  Result<> check_unused(const std::string& volume, PathUse::Reach reach) const;

 private:
  std::vector<PathUse> uses_of(const AllocRunner& runner) const;
  void add_container_mounts(const TaskInput& input, std::vector<PathUse>& uses) const;
  std::string real_path(const std::string& path) const;

  NodeLink& node_;
  io::HangGuard guard_;
  std::map<std::string, std::string> links_;  // It has only the paths that lead through a link.
};

}  // namespace steppe::client
