// The API translates what anybody pastes. Any text is refused, or gives a job file that is valid HCL.
#include <cstddef>
#include <cstdint>

#include "agent/compose/pasted_file.h"
#include "init/base/assert.h"
#include "init/hcl/parser.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  // A form feed parts the Compose file from its .env.
  const std::string text(reinterpret_cast<const char*>(data), size);
  const size_t end = std::min(text.find('\f'), size);
  const auto done =
      steppe::compose::translate_pasted({text.substr(0, end), text.substr(std::min(end + 1, size)), "app"});
  if (!done.ok()) return 0;

  steppe::hcl::Diagnostics diagnostics;
  const steppe::hcl::Source source{"job", done->job_text};
  (void)steppe::hcl::parse_body(source, diagnostics);
  STEPPE_ASSERT(!diagnostics.has_errors());
  return 0;
}
