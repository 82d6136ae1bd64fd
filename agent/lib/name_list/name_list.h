#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"

namespace steppe {

struct NamedDevice {
  std::vector<std::string> keys;  // any of these may identify the device
  std::string name;
  size_t line = 0;
  friend bool operator==(const NamedDevice&, const NamedDevice&) = default;
};

// Reads CSV (RFC 4180) in UTF-8, or in UTF-16 with a byte order mark. Commas, semicolons or tabs separate the cells, or
// else spaces. Each row is a key and a name. With a header that has a column "name", all other columns are keys. Empty
// lines and those that begin with # are skipped. Errors name the line.
Result<std::vector<NamedDevice>> read_name_list(std::string_view bytes);

// Returns the form in which keys are compared: lower case, and a MAC address without its separators.
std::string comparable_key(std::string_view key);

}  // namespace steppe
