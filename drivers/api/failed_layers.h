#pragma once

#include <functional>
#include <string>

#include "init/base/clock.h"
#include "init/sys/kernel/fd.h"

// The writable layer of each task's last failed container, kept for `alloc debug` as DATA_ROOT/failed/ATTEMPT/upper.
// An attempt is a TaskConfig::id. A shared lock on its directory means that it is in use. All calls block.
namespace steppe::drivers {

inline constexpr Duration kFailedLayerLifetime = std::chrono::minutes(15);

// Takes the layer out of DATA_ROOT/roots/ATTEMPT, and removes the one before it. Does nothing when the disk is short.
Result<> keep_failed_layer(const std::string& data_root, const std::string& attempt);

struct FailedLayer {
  std::string path;
  kernel::Fd lock;  // the layer stays while this is open
};
// The newest of the task that `attempt` is one of. kNotFound without one.
Result<FailedLayer> open_failed_layer(const std::string& data_root, std::string_view attempt);

// Removes the layers that are too old or whose allocation is not `known`, and all when the disk is short.
Result<> sweep_failed_layers(const std::string& data_root, WallTime now,
                             const std::function<bool(std::string_view alloc_id)>& known);

}  // namespace steppe::drivers
