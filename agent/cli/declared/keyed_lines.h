#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "agent/cli/declared_base/kind.h"

// The text of records and saved plans. A line has an object's kind, namespace and name, and then its values. Tabs
// separate them, and each is escaped as by file_name_of(). Pure.
namespace steppe::cli::declared {

using KeyedLines = std::map<Key, std::vector<std::string>>;

std::string keyed_line(const Key& key, const std::vector<std::string>& values);

// kCorrupt unless each line has `values` values and a key of its own.
Result<KeyedLines> parse_keyed_lines(std::string_view text, size_t values);

}  // namespace steppe::cli::declared
