// The differences between the programs steppe and steppe-portable. variant_main.cc is compiled for each of them, so
// that steppe_main.cc is compiled once.
#pragma once

#include <string>
#include <string_view>

namespace steppe::agent {

// Must be the first call in main().
void prepare_libraries();

// The bytes of steppe-executor. Empty if it is a file beside this program.
std::string_view carried_executor();

// Replaces this process with steppe-proxy, unpacked into `directory`. Returns if that fails, or if this program
// carries none.
void try_carried_proxy(const std::string& directory);

}  // namespace steppe::agent
