#pragma once

#include <string>
#include <string_view>

namespace steppe {

// Converts what Windows saves: UTF-8 with a byte order mark (Notepad), or UTF-16 with one (PowerShell). Any other text
// is returned as it is.
std::string as_plain_utf8(std::string_view saved);

}  // namespace steppe
