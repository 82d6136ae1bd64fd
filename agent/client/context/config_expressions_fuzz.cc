// One string of a driver's config.
#include "agent/client/context/config_expressions.h"
#include "init/base/assert.h"

using namespace steppe::client;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  ConfigExpressions strings([](std::string_view) { return std::nullopt; },
                            [] { return EnvMap{{"N", "2"}, {"attr.a", "b"}}; });

  const std::string expanded = strings.expand(text);
  STEPPE_ASSERT(text.contains("${") || text.contains("%{") || expanded == text);
  return 0;
}
