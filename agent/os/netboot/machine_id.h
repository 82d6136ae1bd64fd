#pragma once

#include <string>
#include <string_view>

#include "init/base/result.h"

namespace steppe::netboot {

// "mac-02-00-5e-10-00-01" or "uuid-…", in lower case, of a hardware address (with colons or hyphens), a UUID, or such
// an id. A machine says these itself: they name it and prove nothing. kInvalid says what is expected; the UUIDs of all
// zeros and of all ones, by which firmware says that it has none, are refused.
Result<std::string> machine_id(std::string_view text);

}  // namespace steppe::netboot
