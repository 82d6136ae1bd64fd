#pragma once

#include <string>
#include <string_view>

namespace steppe {

// Converts what Windows saves: UTF-8 with a byte order mark (Notepad), or UTF-16 with one (PowerShell). Any other text
// is returned as it is.
std::string as_plain_utf8(std::string_view saved);

// Goes by the byte order mark.
bool is_utf16(std::string_view saved);

// Returns a token or key without what files, shells and web pages put around it: a byte order mark, white space of any
// kind, and a pair of quotes.
std::string bare_token(std::string_view pasted);

// The same without the white space inside it, for a token whose checksum proves the rest.
std::string unwrapped_token(std::string_view pasted);

}  // namespace steppe
