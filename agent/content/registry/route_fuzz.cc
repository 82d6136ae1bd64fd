// Paths and headers, as any client of the API's port may send them.
#include "agent/content/registry/route.h"
#include "init/base/assert.h"

using namespace steppe::content;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  const RegistryRoute route = RegistryRoute::parse("/v2/" + text);
  STEPPE_ASSERT(!route.space().contains('/') && !route.reference.contains('/'));

  if (const auto range = requested_range("bytes=" + text, 1000))
    STEPPE_ASSERT(range->first < range->end && range->end <= 1000);
  if (const auto range = chunk_range(text)) STEPPE_ASSERT(range->first < range->end);
  (void)registry_token({.headers = {{"Authorization", "Basic " + text}}});
  return 0;
}
