#include <cstddef>
#include <cstdint>

#include "drivers/oci/loader_cache.h"
#include "init/base/assert.h"

// An image's cache is anything. What is made of it is a cache, which adding the same library again does not change.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using steppe::oci::add_to_loader_cache;
  const std::map<std::string, std::string> library{{"libcuda.so.1", "/lib/libcuda.so.1"}};

  const std::string input = "glibc-ld.so.cache1.1" + std::string(reinterpret_cast<const char*>(data), size);
  const std::string once = add_to_loader_cache(input, library);
  STEPPE_ASSERT(add_to_loader_cache(once, library) == once);
  return 0;
}
