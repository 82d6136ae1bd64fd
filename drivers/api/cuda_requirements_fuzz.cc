// Checks that any requirement of an image gets a short answer in UTF-8.
#include <cstddef>
#include <cstdint>

#include "drivers/api/cuda_requirements.h"
#include "init/base/assert.h"
#include "init/base/text.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe;
  const std::string text(reinterpret_cast<const char*>(data), size);
  const auto card = [](std::string_view name) { return name == cuda::kBrand ? "tesla" : "12.4"; };

  const std::string answer = cuda::unmet_requirement({"NVIDIA_REQUIRE_CUDA=" + text, text}, card);
  STEPPE_ASSERT(is_utf8(answer) && answer.size() < 500);
  STEPPE_ASSERT(!cuda::is_newer_library(text, text));
  return 0;
}
