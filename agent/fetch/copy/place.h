#pragma once

#include <string>

#include "init/sys/kernel/beneath.h"

// Where a copy begins and ends. Links in a path that the user gave are followed, except those of /proc that lead into
// other processes. No link below it is. All calls block.
namespace steppe::copy {

struct Place {
  kernel::Beneath directory;
  std::string name;  // "." is the directory itself
};

// The last part of a path. "." for "dir/.", ".." and "/", whose contents are copied. Pure.
std::string name_of(std::string_view path);

Result<Place> find_source(const std::string& path);
// As cp(1): `name` in `path` if that is a directory, else `path` itself.
Result<Place> find_destination(const std::string& path, const std::string& name);

}  // namespace steppe::copy
