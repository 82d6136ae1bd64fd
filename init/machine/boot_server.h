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
  bool must_confirm = false;  // only a server that says it has started this machine is asked
};

enum class Started : uint8_t {
  kOtherwise,
  kWithoutMedium,  // The firmware has loaded the image from no file system, and does not say from where.
  kOverNetwork,  // Whoever answers on its network could have given it any program.
};

// By steppe.netboot (a URL, "off", or nothing behind it) and steppe.netboot_key. Without either, a machine asks only if
// it was started without a medium: one from a stick does not give itself to whoever answers. kInvalid names the setting
// that is wrong.
Result<std::optional<BootServer>> boot_server(const std::vector<Setting>& settings, Started started);

// "Boot0003" for the variable BootCurrent, as efivarfs shows it; "" for what is none.
std::string boot_option_name(std::string_view boot_current);
// Whether such a variable (UEFI 2.10, 3.1.3, EFI_LOAD_OPTION) is known to start from the network, and from no disk
// behind that, as iSCSI does. Vendors may use nodes of their own, so false proves nothing.
bool is_network_option(std::string_view boot_option);

// Variables as efivarfs shows them. One that does not exist is empty.
struct StartVariables {
  std::string boot_option;  // the one that BootCurrent names
  std::string partition;  // LoaderDevicePartUUID
  std::string image;  // LoaderImageIdentifier
  std::string secure_boot;
};
// kOtherwise under Secure Boot, where a stranger could not have given the machine a program.
Started started_by(const StartVariables& variables);

}  // namespace steppe::machine
