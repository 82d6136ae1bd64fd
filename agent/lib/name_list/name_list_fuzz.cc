// A file of device names.
#include "agent/lib/name_list/name_list.h"
#include "init/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const auto devices = steppe::read_name_list({reinterpret_cast<const char*>(data), size});
  if (!devices.ok()) return 0;

  for (const steppe::NamedDevice& device : *devices) STEPPE_ASSERT(!device.name.empty() && !device.keys.empty());
  return 0;
}
