#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "agent/config/address_template.h"

// An address of the agent's configuration. What is not filled says why; text without a template
// stays as it is.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe;
  static const std::vector<device::Interface> kMachine = {
      {"eth0", true, false, {{"192.168.1.7", 24}, {"2a01:4f8::7", 64, true}, {"fe80::1", 64, true, true}}},
      {"lo", true, true, {{"127.0.0.1", 8}, {"::1", 128, true}}},
      {"wan", true, false, {{"93.184.215.14", 22}}},
  };
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const Result<std::string> filled = config::fill_address(text, &kMachine);
  if (!filled.ok()) {
    if (filled.error().message().empty()) std::abort();
    return 0;
  }
  if (!text.contains("{{") && *filled != text) std::abort();
  return 0;
}
