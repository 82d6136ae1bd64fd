#pragma once

#include <string>
#include <vector>

#include "init/sys/kernel/beneath.h"

namespace steppe::kernel {

// Visits a tree in the order in which every transfer sends it: a directory, its content, and then its next sibling.
class TreeWalk {
 public:
  // "." among `tops` is the tree itself.
  explicit TreeWalk(std::vector<std::string> tops);

  size_t waiting() const { return waiting_.size(); }
  // Requires waiting() > 0.
  std::string next();
  // (blocks) Makes the content of the directory that next() has returned come next. kExhausted past `limit` entries.
  Result<> enter(const Beneath& tree, const std::string& directory, size_t limit);

 private:
  std::vector<std::string> waiting_;  // The next one is last.
};

// Compares two paths by the order of a walk, in which "a/b" comes before "a-b".
bool walked_before(std::string_view a, std::string_view b);
bool lies_below(std::string_view path, std::string_view directory);
// A plain path is relative, and has no empty part, "." or "..".
bool is_plain_path(std::string_view path);

}  // namespace steppe::kernel
