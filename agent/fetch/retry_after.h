#pragma once

#include <string_view>

#include "init/base/clock.h"

namespace steppe::client {

// Reads the seconds or the date of a Retry-After header (RFC 9110, 10.2.3), up to `longest`. Anything else gives zero.
Duration parse_retry_after(std::string_view value, WallTime now, Duration longest);

}  // namespace steppe::client
