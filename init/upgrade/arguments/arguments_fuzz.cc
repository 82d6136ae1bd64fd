// Checks that any bytes are safe as an add-on or an ENV file, and that a chosen add-on holds only wanted words.
#include <cstddef>
#include <cstdint>

#include "init/base/assert.h"
#include "init/upgrade/arguments/loader_files.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe::arguments;
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  (void)EnvFile::decode(bytes).encode();

  const Words wanted{"pcie_aspm=off"};
  const auto chosen = choose_add_ons(wanted, "x86-64", {bytes}, std::nullopt);
  STEPPE_ASSERT(chosen.ok() && chosen->size() == 1);
  STEPPE_ASSERT(read_add_on(chosen->front(), "x86-64").value_or(Words()) == wanted);
  return 0;
}
