#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"
#include "init/upgrade/verify/firmware_keys.h"

// An add-on is an EFI program that is never run. The boot stub appends its section .cmdline to the image's own, after
// the firmware has checked its signature under Secure Boot (systemd-stub(7)). Pure.
namespace steppe::arguments {

using Words = std::vector<std::string>;  // sorted, each once

// Returns an unsigned one for "x86-64" or "arm64". Equal words give equal bytes.
std::string make_add_on(const Words& words, std::string_view arch);

// kInvalid for anything but what make_add_on() makes for `arch`, signed or not.
Result<Words> read_add_on(std::string_view file, std::string_view arch);

// Returns add-ons that together hold exactly `words`. It prefers those of `signed_ones`, and without `firmware`, which
// is there under Secure Boot, it falls back to an unsigned one. kInvalid names the words that lack a signature.
Result<std::vector<std::string>> choose_add_ons(const Words& words, std::string_view arch,
                                                const std::vector<std::string>& signed_ones,
                                                const std::optional<verify::FirmwareLists>& firmware);

// Splits a command line that has no quotes.
Words words_of(std::string_view line);

}  // namespace steppe::arguments
