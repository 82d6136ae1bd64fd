#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"

// Small files and directories of the kernel. All calls block. What is missing reads as empty.
namespace steppe::devices {

// The file's first line as printable text of at most 128 bytes: devices choose their own names.
std::string attribute_at(const std::string& path);
std::string printable(std::string_view text);
std::vector<std::string> names_in(const std::string& directory);
// The last part of a symbolic link's target.
std::string link_name(const std::string& path);
std::string resolved(const std::string& path);
bool exists(const std::string& path);
// Digits with or without "0x".
std::optional<uint32_t> hex_number(std::string_view text);
// The words of a line, between any white space.
std::vector<std::string_view> words_of(std::string_view line);

}  // namespace steppe::devices
