#pragma once

#include <string>
#include <vector>

namespace steppe::client {

// What a confined child must read to resolve a name and check a certificate. No private key is below these paths, which
// is why they lack /etc/ssl itself.
std::vector<std::string> files_for_https();

}  // namespace steppe::client
