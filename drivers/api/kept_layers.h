#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/sys/kernel/beneath.h"

// The writable layer that all attempts of a task share, as DATA_ROOT/roots/ALLOCATION.TASK.kept/upper. It lasts until its
// allocation is removed, or hands it over. An attempt is a TaskConfig::id. All calls block.
namespace steppe::drivers {

// Returns the directory that has `upper`, as a path below the data root.
std::string kept_layer_path(std::string_view attempt);

// Makes that directory if need be. It is emptied if it was written on top of other `layers`.
Result<kernel::Beneath> open_kept_layer(const kernel::Beneath& data_root, std::string_view attempt,
                                        const std::vector<std::string>& layers);

// In these two, `roots` is DATA_ROOT/roots, and need not exist. A task that has a layer already keeps its own.
Result<> hand_over_kept_layers(const std::string& roots, std::string_view from_alloc, std::string_view to_alloc);
Result<> remove_kept_layers(const std::string& roots, std::string_view alloc_id);

}  // namespace steppe::drivers
