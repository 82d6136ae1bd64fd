#pragma once

#include <string>

namespace steppe::machine {

// A configuration as plain UTF-8, from what Windows and macOS save: with a byte order mark (Notepad), as UTF-16
// (PowerShell), or with curly quotes (TextEdit). A document that parses is returned as it is. Pure.
std::string from_desktop_editor(std::string text);

}  // namespace steppe::machine
