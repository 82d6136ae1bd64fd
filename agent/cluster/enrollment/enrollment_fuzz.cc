#include <cstdint>
#include <cstdlib>

#include "agent/cluster/enrollment/enrollment.h"
#include "init/machine/desktop_text.h"
#include "init/machine/join_token.h"

// A join token, the file in which a machine gets one, a name for a certificate, and an agent's enrollment.json.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe;
  const std::string_view input(reinterpret_cast<const char*>(data), size);

  if (const auto token = machine::JoinToken::parse(input); token.ok() && token->addresses.empty()) std::abort();
  if (enrollment::may_request(input) && input.contains(',')) std::abort();
  static_cast<void>(machine::from_desktop_editor(input));
  static_cast<void>(enrollment::parse_enrollment(input));
  return 0;
}
