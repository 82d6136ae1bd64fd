#pragma once

#include <string_view>

namespace steppe::ingress {

// Whether the text decodes to Unicode characters by RFC 3492, section 6.2. It is what follows "xn--" in a label of a host
// name, in lower case.
bool is_punycode(std::string_view text);

}  // namespace steppe::ingress
