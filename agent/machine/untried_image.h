#pragma once

#include <string>

#include "init/base/result.h"

// Remembers the image whose trial on an edge machine has lacked a link. The machine falls back from it like from any
// other, but a rollout may stage it again. `directory` is MachineApi's. Both functions block.
namespace steppe::machine_api {

// Returns its digest, or "".
std::string untried_image(const std::string& directory);
// An empty digest forgets it.
Result<> set_untried_image(const std::string& directory, const std::string& digest);

}  // namespace steppe::machine_api
