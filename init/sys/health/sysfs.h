#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

// Reads attributes that a driver may not have. All calls block.
namespace steppe::health::sysfs {

// Returns it trimmed, and in printable ASCII, since devices choose their own texts. It is empty if it cannot be read.
std::string text(const std::string& path);
std::optional<int64_t> number(const std::string& path);
// Returns the sorted names in a directory that match the pattern.
std::vector<std::string> names(const std::string& directory, std::string_view pattern = "*");
// Returns the last part of a symbolic link's target.
std::string link_name(const std::string& path);

std::string printable(std::string_view raw);

}  // namespace steppe::health::sysfs
