#pragma once

#include <string>

namespace steppe::ingress {

// Returns the `template` blocks of the ingress's task that make its script and its Caddyfile, as HCL.
std::string caddy_templates();

}  // namespace steppe::ingress
