#pragma once

#include <string>

#include "agent/compose/yaml_tree.h"

// Most keys of a service have a short and a long form. Files are merged and translated in the long one. Pure.
namespace steppe::compose {

// Where the paths of a file count from. Both are absolute.
struct PathBase {
  std::string directory, home;

  std::string resolve(std::string_view path) const;
};

// A bind has this entry if its source was written as a path on the user's computer.
// For a path in the home folder, its value is that path: "~/data".
inline constexpr std::string_view kLocalMark = "x-steppe-local";

// Brings a service into its long form, with absolute paths.
Result<> lengthen_service(Node& service, const PathBase& base);

}  // namespace steppe::compose
