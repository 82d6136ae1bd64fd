#pragma once

#include <string>
#include <string_view>

namespace steppe::jobspec {

// For a text that is not HCL: says what it is instead and where to start, or returns nothing if it may be a job file.
std::string advice_on_foreign_file(std::string_view text);

}  // namespace steppe::jobspec
