// CDI files, amdgpu's clock table, the lists of PCI names, a profile's line and the node's record of its devices.
#include <cstdint>
#include <cstdlib>

#include "drivers/devices/cdi_spec.h"
#include "drivers/devices/overdrive_table.h"
#include "drivers/devices/tuning_trial.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  (void)devices::CdiSpec::parse(text);
  (void)devices::read_overdrive_clock(text, "SCLK");
  (void)devices::name_in_amdgpu_ids(text, 0x73bf, 0xc1);
  (void)devices::name_in_pci_ids(text, 0x8086, 0x56a0);
  if (const auto profile = drivers::GpuProfile::from_line("p", text); profile.ok()) {
    const auto again = drivers::GpuProfile::from_line("p", drivers::to_line(profile->settings));
    if (!again.ok() || again->settings != profile->settings) std::abort();
  }
  if (auto record = devices::DeviceRecord::parse(text); record.ok()) {
    const auto again = devices::DeviceRecord::parse(record->text());
    if (!again.ok() || *again != *record) std::abort();
    (void)devices::TuningTrial(*record, "GPU-1", "boot").step({nullptr, {}, "", {}});
  }
  return 0;
}
