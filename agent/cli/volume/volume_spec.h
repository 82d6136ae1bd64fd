#pragma once

#include <string>

#include "agent/schema/volumes.pb.h"
#include "init/base/result.h"

namespace steppe::cli {

// A volume's file, in HCL or in JSON with the same keys. One of the two is filled.
struct VolumeSpec {
  bool is_host = false;
  schema::HostVolume host;
  schema::CSIVolume csi;
};
// `name` stands in the errors, which name the key that is unknown or wrong.
Result<VolumeSpec> parse_volume_spec(const std::string& name, const std::string& text);

}  // namespace steppe::cli
