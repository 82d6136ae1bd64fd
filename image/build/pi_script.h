#pragma once

#include <string>
#include <string_view>

#include "init/base/result.h"

// U-Boot's part of a Raspberry Pi's card. No upgrade replaces it, because a mistake in it has no way back. Pure.
namespace steppe::build {

// Returns boot.scr, which chooses a side of the card (init/upgrade/tryboot.h) and starts its kernel.
std::string pi_boot_script();

// Returns Debian's u-boot.bin with other defaults: it reads no key, boots only from a card or USB, and starts again if
// that fails. A file uboot.env cannot do this, since U-Boot looks for it on the first SD controller alone.
// kInvalid if the defaults are not those that this was written for.
Result<std::string> unattended_loader(std::string_view uboot);

}  // namespace steppe::build
