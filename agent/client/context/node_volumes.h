#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "agent/client/context/declared_volumes.h"
#include "agent/client/context/task_plugins.h"

namespace steppe::client {

class AllocRunner;
struct ClientContext;

// A node's dynamic host volumes, mounts and CSI plugins, as the client sees them. Loop thread.
class NodeVolumes : public TaskVolumes {
 public:
  // What it needs of the client, which lives until `stop` and until all that was spawned has ended.
  struct Owner {
    const ClientContext& context;
    const std::map<std::string, std::unique_ptr<AllocRunner>, std::less<>>& allocs;
    DeclaredVolumes& declared;
    std::function<void()> refresh_node;  // describe() would say something new
    std::function<void(io::Task<void>)> spawn;
    std::stop_token stop;
    // Begins to download the images and artifacts of an allocation that runs on another node, and keeps them for `keep`
    // from now. `alloc` has its job. Returns at once: true when all are here, false while they are on their way. An error
    // ends the download, and the next call begins it again.
    std::function<Result<bool>(const schema::Allocation& alloc, Duration keep)> download_ahead = {};
    // Records that an import has filled this volume or host path.
    std::function<io::Task<void>(std::string space, std::string kind, std::string name, std::stop_token stop)>
        note_import = {};
  };
  // Finds what an earlier agent left, and spawns the upkeep. Returns when all is mounted again, or after a few seconds.
  virtual io::Task<void> start(Owner owner) = 0;
  // From now on, an allocation that the client does not have runs no task here.
  virtual void allocs_known() = 0;
  // Brings the node's volumes, plugins and their attributes up to date.
  virtual void describe(schema::Node& node) const = 0;

  virtual TaskPlugins& plugins() = 0;
};

}  // namespace steppe::client
