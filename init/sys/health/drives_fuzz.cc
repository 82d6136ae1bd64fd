#include <cstdint>
#include <cstdlib>

#include "init/sys/health/drives.h"

// A drive may answer anything. One that is called worn or failing always has a reason.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe::health;
  const std::string bytes(reinterpret_cast<const char*>(data), size);

  for (const DriveHealth& drive : {judge_nvme(bytes), judge_ata({bytes, bytes, bytes}), judge_emmc(bytes, bytes)}) {
    if ((drive.state > DriveState::kOk) == drive.reason.empty()) std::abort();
  }
  return 0;
}
