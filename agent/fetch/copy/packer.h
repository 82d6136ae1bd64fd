#pragma once

#include <functional>
#include <string>

#include "agent/fetch/copy/place.h"
#include "init/sys/tree/tree_walk.h"

namespace steppe::copy {

// Makes a tar stream of a file or directory, piece by piece. Its first entry has the name kTop, and all others lie
// below that. Blocks.
class Packer {
 public:
  static constexpr std::string_view kTop = "copy";

  // `warn` is told of each socket, device and FIFO, which are left out.
  Packer(Place source, std::function<void(const std::string&)> warn)
      : source_(std::move(source)), warn_(std::move(warn)) {}

  // At most about 64 KiB; empty at the end.
  Result<std::string> next();

 private:
  Result<std::string> begin_entry(const std::string& path);
  Result<std::string> read_content(size_t most);

  Place source_;
  std::function<void(const std::string&)> warn_;
  kernel::TreeWalk walk_{{source_.name}};
  bool ended_ = false;

  kernel::Fd file_;  // whose content comes next
  std::string file_name_;
  uint64_t size_ = 0, offset_ = 0;
};

}  // namespace steppe::copy
