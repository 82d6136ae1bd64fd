#pragma once

#include <string>

#include "agent/cli/core/command.h"

namespace steppe::cli {

struct VolumePlace {
  std::string id, name, node_id;  // no id: the node's configuration declares it
};

// The host volume that the first word names, on the node of -node if that is given.
io::Task<Result<VolumePlace>> find_volume_place(Context& context, const Flags& flags);

}  // namespace steppe::cli
