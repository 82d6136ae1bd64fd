#pragma once

#include <string>
#include <string_view>

#include "init/base/result.h"
#include "init/sys/kernel/beneath.h"

// Asks systemd-boot for one start of an entry, on a board whose UEFI is U-Boot's. Linux cannot set variables there, but
// U-Boot reads them from a file on the ESP (include/efi_variable.h in U-Boot's source has the format). The loader
// deletes the variable LoaderEntryOneShot when it has read it.
namespace steppe::esp {

inline constexpr std::string_view kUBootVariables = "ubootefi.var";

// Returns the file with that variable set to `entry`, or without the variable if `entry` is empty. A damaged file
// counts as an empty one, as it does for U-Boot. Pure.
std::string with_requested_entry(std::string_view file, std::string_view entry);
// Returns the variable's value, or "". Pure.
std::string requested_entry(std::string_view file);

// Returns whether the firmware is U-Boot, and keeps its variables on this ESP.
bool uboot_takes_requests(const std::string& efi, const std::string& efivars);
// Writes the file in place. A power cut meanwhile can damage it, and U-Boot then starts without variables. Blocking.
Result<> request_entry(const kernel::Beneath& esp, std::string_view entry);

}  // namespace steppe::esp
