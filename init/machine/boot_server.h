#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"
#include "init/machine/kernel_arguments.h"

// Whether a machine without a configuration asks a cluster to let it in (agent/os/netboot/README.md). Pure.
namespace steppe::machine {

// Where what the cluster has answered lies, below the run directory.
inline constexpr std::string_view kAdmittedDirectory = "netboot";
inline constexpr std::string_view kAdmittedMachine = "machine.hcl", kAdmittedShared = "shared.hcl";
// A machine that is to install itself has these instead of kAdmittedMachine: the image, the document for its disk, the
// disk's least size and its pattern on a line each, and the document that counts if it stays diskless.
inline constexpr std::string_view kAdmittedImage = "image.efi", kAdmittedInstalled = "installed.hcl",
                                  kAdmittedDisk = "disk", kAdmittedFallback = "fallback.hcl";

struct BootServer {
  std::string url;  // "http://10.0.0.3:4650"; empty: whoever answers on the machine's networks
  std::string key;  // the cluster's enrolment key; empty: none
};

// kOverNetwork: whoever answers on its network could have given it any program.
enum class Started : uint8_t { kOtherwise, kOverNetwork };

// By steppe.netboot (a URL, "off", or nothing behind it) and steppe.netboot_key. Without either, only a machine that
// was started over the network asks: one from a stick does not give itself to whoever answers. kInvalid names the
// setting that is wrong.
Result<std::optional<BootServer>> boot_server(const std::vector<Setting>& settings, Started started);

// "Boot0003" for the variable BootCurrent, as efivarfs shows it; "" for what is none.
std::string boot_option_name(std::string_view boot_current);
// By such a variable (UEFI 2.10, 3.1.3, EFI_LOAD_OPTION): over the network when its path leads through a network card
// and to no disk behind that, as iSCSI's does, and the variable SecureBoot is not 1.
Started started_by(std::string_view boot_option, std::string_view secure_boot = {});

}  // namespace steppe::machine
