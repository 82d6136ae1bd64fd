// Only one whole document is taken.
#include "agent/services/proxy/sidecar_files.h"
#include "init/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe::proxy;
  const std::string text(reinterpret_cast<const char*>(data), size);
  if (parse_routes(text).ok()) STEPPE_ASSERT(!parse_routes(text + text).ok());
  if (parse_identity(text).ok()) STEPPE_ASSERT(!parse_identity(text + text).ok());
  return 0;
}
