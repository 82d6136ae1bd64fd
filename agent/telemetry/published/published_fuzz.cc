// What parses is written as text that parses to the same series.
#include "agent/telemetry/published/published_numbers.h"
#include "init/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe::telemetry;
  const auto numbers = parse_published_numbers(std::string(data, data + size));
  if (!numbers.ok()) return 0;

  for (const auto& number : *numbers) {
    const auto again = parse_published_numbers(series_text(number) + " 1");
    STEPPE_ASSERT(again.ok() && series_text(again->at(0)) == series_text(number));
  }
  return 0;
}
