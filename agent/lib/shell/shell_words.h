#pragma once

#include <string>
#include <string_view>

namespace steppe {

// Returns `text` as one word for any POSIX shell. It may have several lines.
std::string shell_quoted(std::string_view text);

// The same for a command inside a sentence. The word has no backtick, control character or run of spaces, so that
// terminals, pages and chats show it unchanged. Such text takes the form $'...' of POSIX.1-2024, which an older shell
// still reads as one inert word.
std::string shell_word(std::string_view text);

}  // namespace steppe
