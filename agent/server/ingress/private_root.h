#pragma once

#include <string>

#include "init/base/result.h"
#include "init/base/secret.h"

namespace steppe::ingress {

// A root for browsers that can certify only private names, which Caddy cannot make (decision 0521). Both are PEM.
struct PrivateRoot {
  std::string certificate;
  Secret key;
};
Result<PrivateRoot> make_private_root();

}  // namespace steppe::ingress
