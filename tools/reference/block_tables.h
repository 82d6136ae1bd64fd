#pragma once

#include <string>

namespace steppe::reference {

// The keys of each block of cluster.hcl, in Markdown.
std::string cluster_block_tables();

}  // namespace steppe::reference
