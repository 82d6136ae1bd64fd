#include "init/machine/hardware_lists.h"

#include <algorithm>
#include <vector>

#include "init/base/text.h"

namespace steppe::machine {
namespace {

// docs/reference/hardware-settings.md repeats these lists. The names are those of the kernel's
// Documentation/admin-guide/kernel-parameters.txt. `earlycon` and `memmap` are left out: they take physical addresses.
constexpr std::string_view kListedArguments =
    "acpi acpi_backlight acpi_enforce_resources acpi_mask_gpe acpi_osi amd_iommu amd_pstate apic clocksource cma "
    "coherent_pool console consoleblank default_hugepagesz fbcon hpet hugepages idle intel_iommu intel_pstate intremap "
    "iommu iommu.passthrough iommu.strict irqaffinity irqfixup irqpoll isolcpus loglevel maxcpus mce mem nmi_watchdog "
    "noapic nohz nohz_full noirqdebug nolapic nomodeset nosmt nox2apic nr_cpus numa numa_balancing pci pcie_aspm "
    "pcie_pme pcie_port_pm pcie_ports rcu_nocbs reboot split_lock_detect swiotlb threadirqs transparent_hugepage tsc "
    "video";

constexpr std::string_view kListedDrivers =
    "aacraid ahci hpsa libahci libata megaraid_sas mmc* mpi3mr mpt3sas nvme* scsi_mod sdhci* smartpqi uas usb_storage "
    "dwc2 ehci* usbcore usbhid xhci* "
    "alx atlantic bnx* e1000* forcedeth genet i40e ice igb igc ixgbe lan78xx mlx* r8152 r8169 sky2 smsc95xx tg3 "
    "virtio_* ath* brcmfmac btusb cfg80211 iwl* mt7* rtl* rtw* "
    "amdgpu drm* i915 nouveau nvidia* radeon xe "
    "8250 cpufreq cpuidle edac_core i8042 intel_idle ipmi_si iTCO_wdt kvm* pcie_aspm processor sp5100_tco thermal "
    "vfio_pci";

constexpr std::string_view kListedFiles[] = {
    "block/*/device/queue_depth",
    "block/*/device/timeout",
    "block/*/queue/*",
    "block/*/queue/iosched/*",
    "bus/pci/devices/*/d3cold_allowed",
    "bus/pci/devices/*/link/*",
    "bus/pci/devices/*/power/*",
    "bus/pci/devices/*/sriov_numvfs",
    "bus/usb/devices/*/power/*",
    "class/backlight/*/brightness",
    "class/drm/*/device/power_dpm_force_performance_level",
    "class/hwmon/*/power*_cap",
    "class/hwmon/*/pwm*",
    "class/leds/*/brightness",
    "class/leds/*/trigger",
    "class/net/*/gro_flush_timeout",
    "class/net/*/napi_defer_hard_irqs",
    "class/net/*/queues/*/*ps_cpus",
    "class/net/*/tx_queue_len",
    "class/nvme/*/power/pm_qos_latency_tolerance_us",
    "class/power_supply/*/charge_control_*",
    "class/powercap/*/constraint_*",
    "class/scsi_host/*/link_power_management_policy",
    "class/thermal/*/policy",
    "class/thermal/*/trip_point_*",
    "devices/system/clocksource/*/current_clocksource",
    "devices/system/cpu/*_pstate/*",
    "devices/system/cpu/cpu*/cpufreq/*",
    "devices/system/cpu/cpu*/cpuidle/*/disable",
    "devices/system/cpu/cpu*/power/*",
    "devices/system/cpu/cpufreq/*/*",
    "devices/system/cpu/cpufreq/boost",
    "devices/system/cpu/smt/control",
    "devices/system/node/*/hugepages/*/nr_hugepages",
    "firmware/acpi/interrupts/gpe*",
    "firmware/acpi/platform_profile",
    "kernel/mm/hugepages/*/nr_hugepages",
    "kernel/mm/transparent_hugepage/*",
    "kernel/mm/transparent_hugepage/*/*",
    "module/pcie_aspm/parameters/policy",
};

}  // namespace

bool is_hardware_argument(std::string_view name) {
  if (std::ranges::contains(split(kListedArguments, ' '), name)) return true;

  const std::vector<std::string_view> parts = split(name, '.');
  if (parts.size() != 2 || parts[1].empty()) return false;
  return std::ranges::any_of(split(kListedDrivers, ' '),
                             [&](std::string_view driver) { return glob_match(driver, parts[0]); });
}

// Each '*' of `pattern` has to fall within one of the list's, so it can match nothing more than that.
bool is_hardware_file(std::string_view pattern) {
  const std::vector<std::string_view> parts = split(pattern, '/');
  if (std::ranges::any_of(parts, [](std::string_view part) { return part.empty() || part.starts_with('.'); }))
    return false;

  return std::ranges::any_of(
      kListedFiles, [&](std::string_view listed) { return std::ranges::equal(split(listed, '/'), parts, glob_match); });
}

}  // namespace steppe::machine
