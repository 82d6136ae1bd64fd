#pragma once

#include <string>

#include "init/machine/gpt.h"
#include "init/sys/kernel/beneath.h"

// Some firmware starts a fixed disk only by a Boot#### variable (UEFI specification 2.10, 3.1).
namespace steppe::install {

// An EFI_LOAD_OPTION named "Steppe" for the file `loader` ("EFI/BOOT/BOOTX64.EFI") on the partition. Pure.
std::string load_option(const machine::Partition& esp, std::string_view loader);

enum class BootPlace : uint8_t {
  kFirst,
  kFirstAndNext,  // also as BootNext, which firmware obeys although it puts its own order back
  kBehindNetwork,  // for providers whose rescue system comes by PXE
};

// Writes the option into `variables`, a writable efivarfs, and puts it into BootOrder. It takes the place of an earlier
// one of that name. Returns its variable's name, "Boot0004".
Result<std::string> add_boot_entry(const kernel::Beneath& variables, const std::string& option,
                                   BootPlace place = BootPlace::kFirst);

}  // namespace steppe::install
