#pragma once

#include <functional>
#include <map>
#include <stop_token>
#include <string>
#include <vector>

#include "agent/fetch/download_progress.h"
#include "drivers/api/container.h"
#include "init/base/result.h"
#include "init/io/task.h"

namespace steppe::client {

// A node's container images, as its allocations use them. Loop thread only.
class NodeImages {
 public:
  struct Request {
    const drivers::ContainerConfig& config;
    std::string namespace_name, alloc_id, task;
    std::string task_dir;  // on the host: `load` names a file of its local/
    std::function<void(std::string)> emit_event;
    std::string pinned_digest = {};  // takes the place of the image's tag
    OnProgress on_progress = {};
  };
  struct Image {
    std::vector<std::string> layers;  // unpacked, as directories of the host, the lowest first
    drivers::ImageProcess process;
  };

  virtual ~NodeImages() = default;

  // The image is not collected until release_images() of its allocation. `request` outlives the call.
  virtual io::Task<Result<Image>> pull(const Request& request, std::stop_token stop) = 0;
  virtual io::Task<void> release_images(std::string alloc_id) = 0;
  // See registry::ImageStore::keep_ways_back().
  virtual io::Task<void> keep_ways_back(std::map<std::string, std::string> allocs) = 0;
};

}  // namespace steppe::client
