// Checks that a request can be put into any file of U-Boot's variables, and taken out again.
#include <cstddef>
#include <cstdint>

#include "init/base/assert.h"
#include "init/machine/gpt.h"
#include "init/upgrade/esp/uboot_variables.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe;
  std::string file(reinterpret_cast<const char*>(data), size);
  // The fuzzer would not find the header's length and checksum.
  if (size >= 24) {
    store_le(file.data() + 16, static_cast<uint32_t>(size));
    store_le(file.data() + 20, machine::crc32(as_bytes(std::string_view(file).substr(24))));
  }

  const std::string asked = esp::with_requested_entry(file, "steppe-2.efi");
  STEPPE_ASSERT(esp::requested_entry(asked) == "steppe-2.efi");
  STEPPE_ASSERT(esp::with_requested_entry(asked, "") == esp::with_requested_entry(file, ""));
  return 0;
}
