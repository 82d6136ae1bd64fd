#pragma once

#include <map>
#include <string>
#include <string_view>

namespace steppe::oci {

// glibc's /etc/ld.so.cache with these libraries, name -> path, in the place of any of their names. No program of the
// image runs for it. Entries for processor levels (glibc-hwcaps) are dropped. Empty when `cache` is of another format or
// damaged; any bytes are safe to read. Pure.
std::string add_to_loader_cache(std::string_view cache, const std::map<std::string, std::string>& libraries);

}  // namespace steppe::oci
