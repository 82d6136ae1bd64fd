#include <cstdint>
#include <cstdlib>

#include "agent/client/templates/template_render.h"
#include "init/base/text.h"
#include "init/json/writer.h"

// Any bytes as an environment file. Any text, quoted as JSON, is read back whole.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  (void)steppe::client::parse_env_file(text);
  if (!steppe::is_utf8(text)) return 0;

  std::string line = "A=";
  steppe::json::append_quoted(&line, text);
  const auto read = steppe::client::parse_env_file(line);
  if (!read.ok() || read->at("A") != text) std::abort();
  return 0;
}
