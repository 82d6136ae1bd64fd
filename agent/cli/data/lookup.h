#pragma once

#include <string>

#include "agent/cli/core/command.h"
#include "agent/model/group_data.h"

namespace steppe::cli {

struct VolumePlace {
  std::string id, name, node_id;  // Only a dynamic host volume has an id.
  std::string kind = model::kHostVolume;
};

// Finds the volume or host path that the first word names, on the node of -node if that is given. A node may have a
// configured and a named volume of one name, or neither. Then the kind is that of -kind, or else `usual_kind`.
io::Task<Result<VolumePlace>> find_volume_place(Context& context, const Flags& flags, std::string usual_kind);

}  // namespace steppe::cli
