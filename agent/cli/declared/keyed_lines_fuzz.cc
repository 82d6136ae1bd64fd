// Any text is refused, or read as lines that are written and read back the same.
#include <cstddef>
#include <cstdint>

#include "agent/cli/declared/keyed_lines.h"
#include "init/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace declared = steppe::cli::declared;
  const auto lines = declared::parse_keyed_lines(std::string(data, data + size), 1);
  if (!lines.ok()) return 0;

  std::string text;
  for (const auto& [key, values] : *lines) text += declared::keyed_line(key, values);
  const auto again = declared::parse_keyed_lines(text, 1);
  STEPPE_ASSERT(again.ok() && *again == *lines);
  return 0;
}
