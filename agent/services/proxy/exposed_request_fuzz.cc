// What is passed on is one request, for the same path.
#include "agent/services/proxy/exposed_request.h"
#include "init/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe::proxy;
  const auto first = read_exposed_request({reinterpret_cast<const char*>(data), size}).value_or(std::nullopt);
  if (!first || first->text.size() > kLargestExposedRequest) return 0;
  const auto second = read_exposed_request(first->text).value_or(std::nullopt);
  STEPPE_ASSERT(second && second->path == first->path && second->text == first->text);
  return 0;
}
