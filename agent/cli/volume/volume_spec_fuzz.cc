// Any text is read as a volume's file or refused, and no capacity comes out negative.
#include <cstddef>
#include <cstdint>

#include "agent/cli/volume/volume_spec.h"
#include "init/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const auto spec = steppe::cli::parse_volume_spec("volume.hcl", std::string(data, data + size));
  if (spec.ok())
    STEPPE_ASSERT(spec->host.requested_capacity_min_bytes() >= 0 && spec->csi.requested_capacity_min() >= 0);
  return 0;
}
