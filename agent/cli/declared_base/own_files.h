#pragma once

#include <string>
#include <string_view>

// Tells a folder's declarations from the files of other tools, which a repository has beside them. Paths are relative
// to the folder. Pure.
namespace steppe::cli::declared {

bool is_known_directory(std::string_view name);
bool has_our_ending(std::string_view name);

// For a file with our ending in a known directory. It goes by the names at the top level, and a text that does not
// parse may be a declaration too.
bool is_declaration(std::string_view path, const std::string& text);

}  // namespace steppe::cli::declared
