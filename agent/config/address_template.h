#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"
#include "init/sys/device/interfaces.h"

namespace steppe::config {

// Text in which templates of go-sockaddr (agent/sockaddr) stand for addresses, or an interface, of this machine. kInvalid with
// what may be written; kNotFound when nothing fits. Without a machine (nullptr) each template is filled with an example of what
// it stands for.
Result<std::string> fill_address(std::string_view text, const std::vector<device::Interface>* machine);

}  // namespace steppe::config
