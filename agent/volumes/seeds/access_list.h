#pragma once

#include <map>
#include <string>
#include <string_view>

#include "agent/volumes/seeds/seed.h"

// The owners and modes of the files and folders of one upload. All calls block.
namespace steppe::seeds {

// By path. The top is "".
using AccessList = std::map<std::string, Access>;

// Returns the mode without the bits that would run a program as its owner or group.
uint32_t harmless_mode(const Entry& entry);

// Of a file or folder of this computer. `path` is absolute, and without links.
Result<Access> access_of(const std::string& path);

std::string access_text(const AccessList& list);
// Takes untrusted text. It changes only files and folders at or below `top`, and follows no link.
Result<> apply_access(std::string_view text, const kernel::Beneath& tree, const std::string& top);

}  // namespace steppe::seeds
