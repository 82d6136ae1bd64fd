#include <cstddef>
#include <cstdint>

#include "init/base/assert.h"
#include "init/machine/config_trial.h"
#include "init/machine/machine_config.h"
#include "init/machine/nocloud/network_config.h"

// Whatever a hypervisor writes, it sets nothing but the network. The record of a trial reads back as it is written.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe;
  const std::string_view input(reinterpret_cast<const char*>(data), size);

  if (const Result<std::string> text = nocloud::translate_network_config(input); text.ok()) {
    const auto config = machine::validate_machine_config("network-config", *text, nullptr);
    STEPPE_ASSERT(config.ok() && config->given == std::set{machine::Section::kNetwork});
  }
  if (const auto trial = machine::decode_trial(input); trial.ok())
    STEPPE_ASSERT(*machine::decode_trial(machine::encode_trial(*trial)) == *trial);
  return 0;
}
