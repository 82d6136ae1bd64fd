#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "init/base/result.h"

namespace steppe {

// What becomes of the byte order mark of a file in UTF-8. kKeep is for files that are signed or written back.
enum class ByteOrderMark : uint8_t { kDrop, kKeep };

// Turns a file's bytes into text. A byte order mark selects UTF-8 or UTF-16, and without one the file is UTF-8. Line
// ends stay as they are. Nothing is checked: what was not text is invalid UTF-8 in the result.
std::string as_plain_utf8(std::string_view saved, ByteOrderMark mark = ByteOrderMark::kDrop);

// The same, but refuses invalid UTF-8 and NUL. The error has the file's `name`, the line and the cure, and no content.
Result<std::string> decode_text(std::string_view name, std::string_view saved,
                                ByteOrderMark mark = ByteOrderMark::kDrop);

// For parsers of text that may have kept its mark, or that came in a request.
std::string_view after_byte_order_mark(std::string_view text);

// Returns a token or key without what files, shells and web pages put around it: a byte order mark, white space of any
// kind, and a pair of quotes.
std::string bare_token(std::string_view pasted);

// The same without the white space inside it, for a token whose checksum proves the rest.
std::string unwrapped_token(std::string_view pasted);

}  // namespace steppe
