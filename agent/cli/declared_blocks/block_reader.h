#pragma once

#include <string>
#include <vector>

#include "agent/cli/declared_blocks/block_type.h"
#include "init/hcl/source.h"

namespace steppe::cli::declared {

struct Block {
  const BlockType* type = nullptr;
  Json value;  // has the labels, the keys and their defaults
  std::string origin;  // "cluster.hcl:12"
};

// Reads cluster.hcl, in which "${" is plain text. kInvalid names the line of each error, and quotes no line: one may
// hold a secret by mistake. Pure.
Result<std::vector<Block>> read_blocks(const hcl::Source& source);

}  // namespace steppe::cli::declared
