#pragma once

#include <string>
#include <string_view>

#include "init/base/result.h"

// RFC 3986, section 2.1.
namespace steppe {

// Escapes all but ASCII letters, digits and `kept`, in upper case. The default keeps the unreserved characters.
std::string percent_encode(std::string_view text, std::string_view kept = "-._~");

// As a form's field, and Go's QueryEscape: the same, but a space becomes "+".
std::string form_encode(std::string_view text);

// "a%40b" -> "a@b". A "%" that begins no escape stays.
std::string percent_decode_leniently(std::string_view text);

// The same, but such a "%" is kInvalid.
Result<std::string> percent_decode(std::string_view text);

}  // namespace steppe
