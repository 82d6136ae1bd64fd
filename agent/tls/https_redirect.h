#pragma once

#include <string>
#include <string_view>

namespace steppe::tls {

// Returns the https:// address of the page that a browser has asked for in plain HTTP. It is empty for other clients,
// which would follow a redirect and go on sending their tokens in the clear.
std::string https_location(std::string_view request);

}  // namespace steppe::tls
