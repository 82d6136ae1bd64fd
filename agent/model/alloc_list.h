#pragma once

#include <cstdint>

#include "init/base/bytes.h"
#include "init/base/ids.h"

// The digest by which a node and a server compare their lists of the node's allocs: the sum of one term for each alloc,
// and one for each disk token. Part of the protocol, so it never changes.
namespace steppe::model {

// `index` is that of the alloc's last change for the node.
inline uint64_t listed_alloc_term(const Uuid& id, uint64_t index) {
  uint64_t value = 0x5374657070652032;
  for (const uint64_t word : {index, load_le<uint64_t>(id.bytes.data()), load_le<uint64_t>(id.bytes.data() + 8)}) {
    value = (value ^ word) * 0x9e3779b97f4a7c15;
    value ^= value >> 29;
  }
  return value;
}

inline uint64_t disk_token_term(const Uuid& id) { return listed_alloc_term(id, 0); }

}  // namespace steppe::model
