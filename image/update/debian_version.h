#pragma once

#include <compare>
#include <string_view>

namespace steppe::update {

// The order of Debian's versions, [EPOCH:]UPSTREAM[-REVISION], as deb-version(7) has it. Any text is one.
std::weak_ordering compare_debian(std::string_view a, std::string_view b);

// "1.47.2-3+b12" -> "1.47.2-3": a package that was only built again has the version of its source, and this.
std::string_view without_rebuild(std::string_view version);

}  // namespace steppe::update
