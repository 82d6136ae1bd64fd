#pragma once

#include <string>

#include "image/cli/commands.h"
#include "image/cli/words.h"

namespace steppe::cli {

// The steppe.hcl that -config, -join and -join-key ask for, checked as a machine checks the one on its ESP; "" without
// them. Makes the key's file where there is none.
Result<std::string> disk_config(Context& context, const Words& words);

}  // namespace steppe::cli
