#include <cstdint>
#include <cstdlib>

#include "init/machine/repair/names.h"
#include "init/machine/repair/records.h"

// These files lie on a disk that was damaged. Whatever is read from them survives another round.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe::repair;
  const std::string_view text(reinterpret_cast<const char*>(data), size);

  (void)own_partitions(text);
  if (read_report(write_report(read_report(text))) != read_report(text)) std::abort();
  if (read_names(write_names(read_names(text))) != read_names(text)) std::abort();
  return 0;
}
