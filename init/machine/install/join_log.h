#pragma once

#include <string>
#include <string_view>

#include "init/base/result.h"

// A server without a console keeps its log on the ESP until it has joined, where a rescue system can read it. The
// installation creates the file, and the machine rewrites it only while it exists. `root` ends in a slash. Calls with
// a root block.
namespace steppe::install {

inline constexpr std::string_view kJoinLogFile = "EFI/steppe/join.log";  // of the ESP
inline constexpr std::string_view kFirstJoinLog =
    "Steppe is installed, but has not started from this disk. Check the boot order, and the provider's boot setting.\n";

bool has_join_log(const std::string& root);
// Writes `status`, and the ends of the services' and the kernel's logs. It is durable when this returns.
Result<> write_join_log(const std::string& root, std::string_view status);
Result<> remove_join_log(const std::string& root);

// Hides the secrets of the configuration `document` and all join tokens, and drops maintenance mode's lines, which
// have its code. Pure.
std::string without_secrets(std::string_view log, const std::string& document);

}  // namespace steppe::install
