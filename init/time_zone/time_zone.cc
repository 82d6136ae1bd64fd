#include "init/time_zone/time_zone.h"

#include <stdexcept>

#include "init/base/concat.h"

namespace steppe {

Result<const std::chrono::time_zone*> locate_time_zone(std::string_view name) {
  try {
    return name == "Local" ? std::chrono::current_zone() : std::chrono::locate_zone(name);
  } catch (const std::runtime_error&) {
    return Error(Code::kNotFound, concat({"unknown time zone ", name}));
  }
}

}  // namespace steppe
