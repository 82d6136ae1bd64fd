#pragma once

#include <string>
#include <string_view>

namespace steppe::machine {

// A configuration in UTF-8, from what Windows and macOS save: UTF-16 (PowerShell), or curly quotes (TextEdit). A valid
// document in UTF-8 keeps its bytes, so its signature holds, and so do curly quotes in its strings. Pure.
std::string from_desktop_editor(std::string_view saved);

}  // namespace steppe::machine
